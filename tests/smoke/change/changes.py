"""The long form of the test of change. Several files use it, so that they run at once."""

import harness
from change.relay import NEW, OLD
from change.scene import Scene


class Changes:
    """Each subclass runs these tests on its kind of node."""
    workers, user, stalls = 1, None, False

    def scene(self):
        return Scene(harness.BUILD, self.workers, self.user)

    def begin(self, scene):
        """Either way, an upgrade finds the steps."""
        (scene.stall_peers if self.stalls else scene.upgrade)()

    def test_upgrades_and_reloads(self):
        with self.scene() as scene:
            self.begin(scene)
            scene.upgrade(settles=False)
            scene.upgrade(relayed=False)
            scene.fail_to_upgrade()
            scene.upgrade()
            for load in scene.loads:
                if not (self.stalls and load.refetches):
                    scene.remove_and_restore([load])
            scene.settle()

    def kill_at_each_step(self, victim):
        """A failure ends its scene, and a new one continues with the next step."""
        step, count = 0, 1
        while step < count:
            with self.subTest(first_step=step), self.scene() as scene:
                step += 1  # also if the scene fails to begin
                self.begin(scene)
                count = len(scene.steps)
                for step in range(step, count + 1):
                    if not scene.has_cache_disk:
                        scene.upgrade()
                    scene.kill(victim, step - 1)
                if self.stalls:
                    scene.resume_peers()

    def test_the_old_process_dies(self):
        self.kill_at_each_step(OLD)

    def test_the_new_process_dies(self):
        self.kill_at_each_step(NEW)
