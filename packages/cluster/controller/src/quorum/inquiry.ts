import type { Address, World } from '@millrace/base'
import { Hello } from '@millrace/rpc'
import { decodeHello, NOT_OPEN_YET, STOPPING } from './peer-link.ts'

/** After this time nobody is expected to answer any more. */
const ANSWER_US = 2_000_000

/**
 * Who answers at an address: the hello of a controller; `unclear` if it is starting or stopping; `silent` if
 * connections are accepted and nobody answers, as when a process stands still; else null.
 */
export type Resident = Hello | 'unclear' | 'silent' | null

/** Whether a controller answered that belongs to a cluster. */
export function isMember(resident: Resident): resident is Hello {
  return resident !== null && typeof resident !== 'string' && !resident.blank
}

/** Asks who is at an address. The one who answers learns from the hello of this node who asks. */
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
      stream.close('this was only a question')
    },
    frame: ignore,
    drained: ignore,
    closed: (why, detail) =>
      answer(why === 'refused' && (detail === NOT_OPEN_YET || detail === STOPPING) ? 'unclear' : null),
  })
  const timeout = world.timers.after(answerUs, () => {
    if (answered) return
    answered = true
    stream.close('no answer')
    world.peers.probe(to, (seen) => done(seen === 'alive' ? 'silent' : null))
  })
}
