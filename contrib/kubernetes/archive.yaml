# A patch that gives the StatefulSet of dkv.yaml an archive. Fill in the URL, create the Secret
# dkv-archive with `key` and `credentials`, and run: kubectl apply -k contrib/kubernetes
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dkv
spec:
  template:
    spec:
      containers:
        - name: dkv
          env:
            - {name: DKV_ARCHIVE_URL, value: "s3://BUCKET/PREFIX"}
            # An empty endpoint means AWS.
            - {name: DKV_ARCHIVE_ENDPOINT, value: ""}
            - {name: DKV_ARCHIVE_REGION, value: us-east-1}
            - {name: DKV_ARCHIVE_CREDENTIALS_FILE, value: /etc/dkv/archive/credentials}
            - {name: DKV_ARCHIVE_KEY_FILE, value: /etc/dkv/archive/key}
            # After the loss of all volumes, the new cluster starts from the bucket.
            - {name: DKV_ARCHIVE_RESTORE, value: if-present}
          volumeMounts:
            - {name: archive, mountPath: /etc/dkv/archive, readOnly: true}
      volumes:
        - name: archive
          secret: {secretName: dkv-archive, defaultMode: 288}
