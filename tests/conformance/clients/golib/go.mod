module conformance/golib

go 1.27.0
