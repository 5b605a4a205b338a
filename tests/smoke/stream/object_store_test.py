"""The guide's configuration in front of SeaweedFS, with boto3 and rclone as clients."""

import filecmp
import gzip
import json
import os
import pathlib
import random
import shutil
import unittest

import yaml

import harness
from lab import wait_until
from pages import blocks
from streams import HOST, PLAIN, StreamTest, configuration, request_once

KEY, SECRET = "key", "a secret of the test"
PUBLIC = "public, max-age=600"
TEXT = b"".join(b"line %d\n" % number for number in range(20000))


@unittest.skipUnless(shutil.which("weed"), "SeaweedFS is not installed")
class ObjectStore(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        identities = pathlib.Path(cls.lab.path("identities.json"))
        identities.write_text(json.dumps({"identities": [
            {"name": "anonymous", "actions": ["Read:site"]},
            {"name": "owner", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
             "actions": ["Admin", "Read", "List", "Write"]}]}))
        os.mkdir(cls.lab.path("volumes"))
        store = cls.here.start(
            "weed", "weed", "server", f"-dir={cls.lab.path('volumes')}", f"-ip={HOST}", "-s3",
            f"-s3.config={identities}", "-master.telemetry=false", "-volume.port=8081",
            "-master.volumeSizeLimitMB=64", "-volume.max=100", "-volume.minFreeSpace=0",
            f"-filer.localSocket={cls.lab.path('filer')}", f"-s3.localSocket={cls.lab.path('s3')}")
        cls.addClassCleanup(store.kill)
        guide = yaml.load(blocks("docs/guides/object-stores.md")[0].text, yaml.BaseLoader)
        cls.shared_stream_plane(configuration(**guide))

    def setUp(self):
        import boto3
        import botocore.config
        import botocore.exceptions
        super().setUp()
        self.enterContext(self.here.entered())
        self.Refusal = botocore.exceptions.ClientError
        self.s3 = boto3.client(
            "s3", endpoint_url=f"http://{HOST}:{PLAIN}", region_name="us-east-1",
            aws_access_key_id=KEY, aws_secret_access_key=SECRET,
            config=botocore.config.Config(proxies={}, retries={"max_attempts": 0}))
        self.addCleanup(self.s3.close)
        wait_until(self.has_bucket, 90, "the store")

    def has_bucket(self):
        try:
            if not self.s3.list_buckets()["Buckets"]:
                self.s3.create_bucket(Bucket="site")
            return self.put("ready", b"1")
        except self.Refusal:
            return None

    def put(self, key, body, lifetime=PUBLIC, **more):
        return self.s3.put_object(Bucket="site", Key=key, Body=body, CacheControl=lifetime,
                                  ContentType="text/plain", **more)["ETag"]

    def get(self, key, **more):
        """Returns the body, and whether it was a hit."""
        response = self.s3.get_object(Bucket="site", Key=key, **more)
        headers = response["ResponseMetadata"]["HTTPHeaders"]
        return response["Body"].read(), "; hit" in headers["cache-status"]

    def test_signed_conditions_and_ranges(self):
        for lifetime in PUBLIC, "public, max-age=0":
            key = f"boto/{lifetime} ~+ü.txt"
            tag = self.put(key, TEXT, lifetime)
            self.assertEqual(TEXT[:1000], self.get(key, Range="bytes=0-999")[0])
            self.assertEqual(TEXT[:5000], self.get(key, Range="bytes=0-4999")[0])
            self.assertEqual(TEXT, self.get(key, IfNoneMatch='"other"')[0])
            self.assertEqual((TEXT, lifetime == PUBLIC), self.get(key))
            with self.assertRaisesRegex(self.Refusal, "304"):
                self.get(key, IfNoneMatch=tag)
            self.put(key, b"new", lifetime)
            self.assertEqual(b"new", self.get(key)[0])

    def test_a_large_object_is_cached_from_unaligned_ranges(self):
        body, part = random.Random(1).randbytes(9 << 20), 3_000_000
        self.put("large", body)
        for first in *range(0, len(body), part), 0:
            self.assertTrue(self.get("large", Range=f"bytes={first}-{first + part - 1}")[0]
                            == body[first:first + part])
        self.assertEqual((body[4 << 20:5 << 20], True),
                         self.get("large", Range=f"bytes={4 << 20}-{(5 << 20) - 1}"))

    def test_a_private_object_is_not_stored(self):
        self.put("private", TEXT, "max-age=600")
        self.assertEqual([(TEXT, False)] * 2, [self.get("private") for _ in range(2)])

    def test_a_browser_gets_a_page_compressed(self):
        self.put("index.txt", TEXT)
        for _ in range(3):
            response = request_once("/site/index.txt", {"Accept-Encoding": "gzip"})
            self.assertTrue(gzip.decompress(response.body) == TEXT)

    def test_rclone_saves_each_object_as_it_is(self):
        source = pathlib.Path(self.lab.path("source"))
        source.mkdir()
        for number in range(12):
            (source / f"{number}.txt").write_bytes(TEXT[:2000 + 15000 * number])
        names = os.listdir(source)
        anonymous = f":s3,provider=SeaweedFS,endpoint='http://{HOST}:{PLAIN}'"
        signed = f"{anonymous},access_key_id={KEY},secret_access_key='{SECRET}'"

        def copy(*arguments):
            self.here.run("env", "-i", shutil.which("rclone"), "--config", "/dev/null", "copy",
                          "--retries", "1", *arguments)

        copy(str(source), f"{signed}:site/rclone", "--header-upload", f"Cache-Control: {PUBLIC}")
        listed = self.file("names", "\n".join(names).encode())
        for index, remote in enumerate((signed, anonymous, anonymous, signed)):
            target = self.lab.path(f"copy{index}")
            copy(f"{remote}:site/rclone", target, "--files-from", listed, "--no-traverse")
            self.assertEqual((names, [], []), filecmp.cmpfiles(source, target, names, False))


if __name__ == "__main__":
    harness.main()
