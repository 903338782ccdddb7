import type { Address, World } from '@millrace/base'
import { Hello } from '@millrace/rpc'
import { decodeHello, NOT_OPEN_YET, STOPPING } from './peer-link.ts'

/** How long to wait for a response. */
const ANSWER_US = 2_000_000

/**
 * What responds at an address: the hello of a controller; `unclear` if it is starting or stopping; `silent` if
 * connections are accepted and nobody responds, as during a process pause; else null.
 */
export type Resident = Hello | 'unclear' | 'silent' | null

/** Whether the response came from a controller that belongs to a cluster. */
export function isMember(resident: Resident): resident is Hello {
  return resident !== null && typeof resident !== 'string' && !resident.blank
}

/** Probes which node is at an address. That node learns the identity of this one from its hello. */
// oxlint-disable-next-line max-params -- the last one has a default.
export function ask(
  world: World,
  to: Address,
  hello: Hello,
  done: (resident: Resident) => void,
  answerUs = ANSWER_US,
): void {
  let answered = false
  const answer = (resident: Resident): void => {
    if (answered) return
    answered = true
    timeout.cancel()
    done(resident)
  }
  const ignore = (): void => {}
  const stream = world.peers.open(to, 'bulk', Hello.encode({ ...hello, purpose: 'snapshot' }), {
    opened: (bytes) => {
      answer(decodeHello(bytes))
      stream.close('the probe is complete')
    },
    frame: ignore,
    drained: ignore,
    closed: (why, detail) =>
      answer(why === 'refused' && (detail === NOT_OPEN_YET || detail === STOPPING) ? 'unclear' : null),
  })
  const timeout = world.timers.after(answerUs, () => {
    if (answered) return
    answered = true
    stream.close('no response')
    world.peers.probe(to, (seen) => done(seen === 'alive' ? 'silent' : null))
  })
}
