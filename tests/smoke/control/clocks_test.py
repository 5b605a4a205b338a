"""Nodes whose wall clocks are wrong, or jump."""

import os
import pathlib
import time

import harness
from broker import BROKER, BrokerTest
from certificates import Authority, backdate
from clocks import AHEAD, BEHIND, DAY, UNSET, Clock
from cluster import Client, Cluster, Member, Refused
from lab import run, wait_until
from streams import HOST, PLAIN, configuration, request_once

WRONG, RIGHT = "system clock differs", "system clock agrees"


def create_token(member, name, seconds):
    return member.ask("token.create", name=name, role="viewer", ttl_ms=1000 * seconds)["token"]


def refusal(member, token):
    client = Client(member.host)
    try:
        client.request("POST", "/v1/key.list", "{}", {"Authorization": f"Bearer {token}"})
        return ""
    except Refused as refused:
        return str(refused)
    finally:
        client.close()


def wait_for_count(member, words, count):
    wait_until(lambda: member.control.said().count(words) == count, 20, f"{count} of {words}")


class Nodes(harness.LabTest):
    def setUp(self):
        super().setUp()
        self.enterContext(self.lab.namespace("here").entered())

    def member(self, number, shift=0):
        clock = Clock(self.lab.path(f"clock{number}"), shift)
        member = Member(harness.BUILD, self.lab.start, self.lab.folder, "127.0.0", number,
                        under=clock.under)
        member.clock = clock
        return member

    def cluster(self, *shifts):
        members = [self.member(number, shift) for number, shift in enumerate(shifts, 1)]
        members[0].start()
        wait_until(members[0].ask_members, 10, "a cluster of one")
        for member in members[1:]:
            Cluster.join(member, members[0])
        return members

    def restart(self, member):
        member.kill()
        member.start()
        wait_until(member.ask_members, 20, "the node's return")

    def test_any_clock_founds_joins_and_returns_but_not_after_a_removal(self):
        first, second, third = self.cluster(AHEAD, UNSET, BEHIND)
        certificate = pathlib.Path(first.state, "member.pem")
        before = certificate.read_bytes()
        first.clock.shift(UNSET)
        self.restart(first)
        self.assertEqual(before, certificate.read_bytes())
        for moment in 1, time.time() + 2 * AHEAD:  # releases up to 0.5.0 check the dates
            run(["openssl", "verify", "-attime", str(int(moment)), "-CAfile",
                 os.path.join(second.state, "authority.pem"), str(certificate)])
        second.kill()
        wait_until(third.ask_members, 20, "a leader")
        third.ask("member.remove", name=second.name)
        second.clock.shift(0)
        second.start()
        second.control.wait_for_words("was removed from its cluster")

    def test_a_ca_of_an_earlier_release_is_trusted_after_its_expiry(self):
        first = self.member(1)
        first.name = "first"  # issue() takes a name that ends in a digit for an address
        first.start()
        wait_until(first.ask_members, 10, "a cluster of one")
        old = Authority(self.lab.path("ca"))
        authority = {"chain": old.file, "key": old.key}
        own = old.issue(first.name, first.name, "member.weir")
        backdate(authority, 60, ends_days_earlier=40)
        for name, pair in ("authority.pem", authority), ("member.pem", own):
            pathlib.Path(first.state, name).write_bytes(
                b"".join(pathlib.Path(path).read_bytes() for path in pair.values()))
        self.restart(first)
        Cluster.join(self.member(2), first)
        run(["openssl", "x509", "-checkend", str(AHEAD), "-in", f"{first.state}/member.pem"])

    def test_one_wrong_clock_is_outvoted(self):
        leader, follower, other = self.cluster(0, 0, 0)
        long = create_token(other, "long", 3600)
        short = create_token(other, "short", 1)
        other.ask("ban.add", prefix="192.0.2.1", duration_ms=3600000)
        join_token = other.token()
        wait_until(lambda: "expired" in refusal(other, short), 10, "the token's expiry")
        for member in leader, follower:
            for count, shift in enumerate((AHEAD, BEHIND, UNSET, -200), 1):
                member.clock.shift(shift)
                wait_for_count(member, WRONG, count)
                member.ask("key.put", key="a", value="b")
                self.assertEqual("", refusal(member, long))
                self.assertIn("expired", refusal(member, short))
                member.clock.shift(0)
                wait_for_count(member, RIGHT, count)
        self.assertEqual(1, len(other.ask("ban.list")["bans"]))
        self.assertNotIn("system clock", other.control.said())
        follower.clock.shift(AHEAD)
        late = self.member(4)
        late.start("--join", follower.address, "--token", join_token)
        wait_until(late.ask_members, 20, "the fourth node")

    def test_tokens_expire_when_most_clocks_advance(self):
        leader, *followers = self.cluster(0, 0, 0)
        hour = create_token(leader, "hour", 3600)
        join_token = leader.token()
        for member in followers:
            member.clock.shift(DAY)
        leader.control.wait_for_words(WRONG)
        self.assertIn("expired", refusal(leader, hour))
        late = self.member(4)
        late.start("--join", leader.address, "--token", join_token)
        late.control.wait_for_words("the join token has expired")

    def test_a_single_node_works_in_1970_and_says_so_once(self):
        member, = self.cluster(0)
        earlier = create_token(member, "earlier", 3600)
        member.clock.shift(UNSET)
        member.control.wait_for_words("system clock is not set")
        self.assertIn("in the future", refusal(member, earlier))
        short = create_token(member, "short", 1)
        wait_until(lambda: "expired" in refusal(member, short), 10, "the token's expiry")
        self.assertEqual(1, member.control.said().count("system clock"))
        self.assertLess(member.view()["applied"], 30)


class DataPlane(BrokerTest):
    def test_the_broker_follows_a_corrected_clock(self):
        clock = Clock(self.lab.path("clock"), UNSET)
        plane = self.start_broker(under=clock.under)
        self.here.run("/usr/bin/python3", "-c", f"""
from kafka.admin import KafkaAdminClient, NewTopic
KafkaAdminClient(bootstrap_servers="{BROKER}").create_topics(
    [NewTopic("t", 1, 1, topic_configs={{"message.timestamp.after.max.ms": "3600000"}})])""")
        plane.ctl("topic", "list")

        def is_accepted():
            return self.here.run("kcat", "-P", "-b", BROKER, "-t", "t", self.file("record", b"a"),
                                 check=False).returncode == 0
        self.assertFalse(is_accepted())
        clock.shift(0)
        wait_until(is_accepted, 10, "a record with today's date")

    def test_a_waiting_room_keeps_its_rate_when_the_clock_steps_back(self):
        self.enterContext(self.here.entered())
        clock = Clock(self.lab.path("clock"), AHEAD)
        rates = {"fast": "2/s", "slow": "1/h"}
        plane = self.new_plane(configuration(
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            routes=[{"name": name, "paths": [f"/{name}"], "waiting-room": name,
                     "respond": {"status": 200}} for name in rates],
            **{"waiting-rooms": [{"name": name, "rate": rate, "burst": 1, "max-wait": "1s"}
                                 for name, rate in rates.items()]}))
        plane.under = clock.under
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        self.assertEqual([200, 200], [request_once(f"/{name}").status for name in rates])
        clock.shift(UNSET)
        cookie = wait_until(lambda: request_once("/fast").getheader("Set-Cookie"), 10, "a place")
        wait_until(lambda: request_once("/fast", {"Cookie": cookie.split(";")[0]}).status == 200,
                   10, "an admission")
        self.assertNotEqual(200, request_once("/slow").status)


if __name__ == "__main__":
    harness.main()
