# These lines belong in Flink's config.yaml.
s3.endpoint: http://127.0.0.1:${S3_PORT}
s3.endpoint.region: us-east-1
s3.path.style.access: true
s3.access-key: "${S3_ACCESS_KEY}"
s3.secret-key: "${S3_SECRET_KEY}"
# With this provider, the AWS library uses only the keys above, and asks no metadata service.
s3.aws.credentials.provider: org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider
