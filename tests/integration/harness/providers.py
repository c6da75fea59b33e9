"""STS and a container credentials endpoint on loopback, after AWS's documentation."""
import email.utils
import json
import re
import time
import urllib.parse

from buckets import KEY_ID, SECRET, Proxy, new_file, refusal, replace_file

ROLE = "arn:aws:iam::123456789012:role/dkv"
NAMESPACE = 'xmlns="https://sts.amazonaws.com/doc/2011-06-15/"'
LIFETIME_S = 3600


def sts_error(status, code):
    return status, {}, (f"<ErrorResponse {NAMESPACE}><Error><Type>Sender</Type><Code>{code}</Code><Message>{SECRET}"
                        "</Message></Error><RequestId>r-1</RequestId></ErrorResponse>").encode()


class Provider(Proxy):
    """Issues sessions. The real S3 server checks their signatures, and `bucket`, in front of it, their tokens.

    Every token contains SECRET, so that assert_no_secret finds it too.
    """

    def __init__(self, server, certificate=None):
        super().__init__(None, self.answer, certificate)
        self.bucket = Proxy(server, self.check_session, certificate)
        self.token, self.token_file = SECRET, new_file(SECRET)
        self.expirations, self.issued, self.refused, self.ahead_s, self.sends_date = {}, 0, 0, 0, True

    def now(self):
        return time.time() + self.ahead_s

    def rotate_token(self):
        self.token += "&="
        replace_file(self.token_file, self.token + "\n")

    def check_session(self, request):
        if self.expirations.get(request.headers["x-amz-security-token"], 0) < self.now():
            self.refused += 1
            return refusal(400, "ExpiredToken")

    def issue(self, token_name, render):
        self.issued += 1
        token, now = f"{SECRET}/{self.issued}/{'x' * 1000}==", self.now()
        self.expirations[token] = now + LIFETIME_S
        fields = {"AccessKeyId": KEY_ID, "SecretAccessKey": SECRET, token_name: token,
                  "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now + LIFETIME_S))}
        return 200, {"Date": email.utils.formatdate(now)} if self.sends_date else {}, render(fields).encode()


class Sts(Provider):
    def variables(self):
        return {"AWS_WEB_IDENTITY_TOKEN_FILE": str(self.token_file), "AWS_ROLE_ARN": ROLE,
                "AWS_ENDPOINT_URL_STS": self.endpoint}

    def answer(self, request):
        self.form = form = dict(urllib.parse.parse_qsl(request.body.decode()))
        if (not request.headers.get("Content-Type", "").startswith("application/x-www-form-urlencoded")
                or not re.fullmatch(r"[\w+=,.@-]{2,64}", form["RoleSessionName"])):
            return sts_error(400, "ValidationError")
        if form["WebIdentityToken"] != self.token:
            return sts_error(400, "ExpiredTokenException")
        if form["RoleArn"] != ROLE:
            return sts_error(403, "AccessDenied")
        return self.issue("SessionToken", self.render)

    @staticmethod
    def render(fields):
        elements = "".join(f"  <{name}>{value}</{name}>\n" for name, value in fields.items())
        return (f"<AssumeRoleWithWebIdentityResponse {NAMESPACE}><AssumeRoleWithWebIdentityResult><Credentials>\n"
                f"{elements}</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>")


class Container(Provider):
    def variables(self):
        return {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{self.endpoint}/{SECRET}",
                "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(self.token_file)}

    def answer(self, request):
        if (request.command, request.path, request.headers["Authorization"]) != ("GET", "/" + SECRET, self.token):
            return 401, {}, SECRET.encode()
        return self.issue("Token", json.dumps)
