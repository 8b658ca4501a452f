// Sources that are not optimised spend much of their time in the standard strings. This file is hot
// (cmake/batches.cmake), and the linker prefers its copies of their functions.
#include <string>
#include <string_view>

template class std::basic_string<char>;
template class std::basic_string_view<char>;
