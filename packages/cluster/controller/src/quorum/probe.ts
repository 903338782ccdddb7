import type { Address, World } from '@millrace/base'
import { Hello, REPLACED } from '@millrace/rpc'
import { decodeHello, NOT_OPEN_YET, STOPPING } from './peer-link.ts'

const RESPONSE_TIMEOUT_US = 2_000_000

/**
 * The result of probing an address:
 *
 * - a hello, if a controller responded
 * - `unclear`, if the node is starting or stopping
 * - `silent`, if it accepts connections but does not respond, as during a process pause
 * - `replaced`, if its cluster was recovered from a node of ours
 * - null otherwise
 */
export type ProbeResult = Hello | 'unclear' | 'silent' | 'replaced' | null

const REFUSALS = new Map<string, ProbeResult>([
  [NOT_OPEN_YET, 'unclear'],
  [STOPPING, 'unclear'],
  [REPLACED, 'replaced'],
])

/** Whether the response came from a controller that belongs to a cluster. */
export function isMember(responder: ProbeResult): responder is Hello {
  return responder !== null && typeof responder !== 'string' && !responder.blank
}

/** Finds out which node is at an address. The probe also sends our hello, which tells the other node who we are. */
// oxlint-disable-next-line max-params -- the last one has a default.
export function probeNode(
  world: World,
  to: Address,
  hello: Hello,
  done: (responder: ProbeResult) => void,
  timeoutUs = RESPONSE_TIMEOUT_US,
): void {
  const purpose = hello.purpose === 'raft' ? 'snapshot' : hello.purpose
  let responded = false
  const finish = (responder: ProbeResult): void => {
    if (responded) return
    responded = true
    timeout.cancel()
    done(responder)
  }
  const ignore = (): void => {}
  const stream = world.peers.open(to, 'bulk', Hello.encode({ ...hello, purpose }), {
    opened: (bytes) => {
      finish(decodeHello(bytes))
      stream.close('the probe is complete')
    },
    frame: ignore,
    drained: ignore,
    closed: (why, detail) => finish(why === 'refused' ? (REFUSALS.get(detail) ?? null) : null),
  })
  const timeout = world.timers.after(timeoutUs, () => {
    if (responded) return
    responded = true
    stream.close('no response')
    world.peers.probe(to, (seen) => done(seen === 'alive' ? 'silent' : null))
  })
}
