# One node without a volume, whose data lives in S3. docs/archive.md says what a crash loses.
# No test runs this file.
#   docker compose -f contrib/compose/archive.yml up -d --build
services:
  dkv:
    image: "dkv:${DKV_IMAGE_TAG:-latest}"
    build: ../..
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # The node uploads its last writes when it stops.
    stop_grace_period: 30s
    ports: ["127.0.0.1:8500:8500"]
    tmpfs: ["/var/lib/dkv:uid=10001,gid=10001,mode=700"]
    secrets: [archive-key]
    environment:
      TMPDIR: /var/lib/dkv # for dkvctl import
      DKV_NODE_NAME: n1
      DKV_ACCESS_MODE: "${DKV_ACCESS_MODE:-off}" # The port is published only on 127.0.0.1.
      DKV_NODE_ALLOW_ANY_FILESYSTEM: "yes"
      DKV_ARCHIVE_URL: "${DKV_ARCHIVE_URL:?such as s3://BUCKET/PREFIX}"
      DKV_ARCHIVE_KEY_FILE: /run/secrets/archive-key
      DKV_ARCHIVE_RESTORE: "${DKV_ARCHIVE_RESTORE:-if-present}"
      # These are passed through if they are set.
      DKV_ARCHIVE_ENDPOINT:
      DKV_ARCHIVE_REGION:
      AWS_ENDPOINT_URL:
      AWS_REGION:
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
      AWS_SESSION_TOKEN:

secrets:
  archive-key:
    file: "${ARCHIVE_KEY_FILE:?the absolute path of a key file of user 10001 with mode 600}"
