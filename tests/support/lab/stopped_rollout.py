"""A rollout that a device has stopped, for the tests of what `devices`, the page and the metrics show."""

import json
import pathlib
from typing import Any

from .chain import Sender
from .change_case import revision
from .stage import Stage
from .wire_calls import hello

GLASS = revision("glass", "j0001", "ALTER TABLE pours ADD COLUMN glass TEXT;", "ALTER TABLE pours DROP COLUMN glass;")


def send_report(device: Sender, **members: Any) -> dict[str, Any]:
    """Sends a hello with these members of `user_revisions`, and returns those of the reply."""
    body = json.dumps(hello(device.journal, user_revisions={"head": "", **members}))
    status, text = device.central.request("POST", "/v1/hello", body, timeout_s=60,
                                          headers={"Tapline-Controller": device.name})
    assert status == 200, text
    return dict(json.loads(text).get("user_revisions", {}))


def plant_stopped_rollout(stage: Stage, message: str = "UNIQUE constraint failed: pours.glass") -> None:
    """Adds the devices tap-done, tap-failed, tap-next and tap-old, whose agent knows no user revisions."""
    directory = pathlib.Path(stage.path("rollout"), "journal")
    directory.mkdir(parents=True)
    (directory / "glass.sql").write_text(GLASS)
    devices = [Sender(stage.central, f"tap-{name}") for name in ("done", "failed", "next", "old")]
    done, failed, following, _ = devices
    send_report(following)
    stage.verb("rollout", "start", "--dir", str(directory.parent), "--device", *(device.name for device in devices))
    assert stage.cluster is not None
    [(digest,)] = stage.cluster.rows("SELECT chain_digest FROM tapline.user_revision")
    attempt = send_report(done)["order"]["attempt"]
    send_report(done, head="glass", chain_digest=digest, outcome={"attempt": attempt, "state": "applied"})
    attempt = send_report(failed)["order"]["attempt"]
    send_report(failed, outcome={"attempt": attempt, "state": "failed", "revision": "glass", "code": "revision_failed",
                                 "message": message})
