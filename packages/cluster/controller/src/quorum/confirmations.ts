import type { RaftMachine } from '@millrace/raft'

interface Waiting {
  readonly term: number
  readonly round: number
  readonly done: () => void
}

/** The calls that wait until a majority has confirmed that this node is still the leader (Raft thesis, section 6.4). */
export class Confirmations {
  readonly #machine: RaftMachine
  #waiting: Waiting[] = []

  constructor(machine: RaftMachine) {
    this.#machine = machine
  }

  request(done: () => void): void {
    this.#machine.step({ kind: 'startRound' })
    const { term, round } = this.#machine.status()
    this.#waiting.push({ term, round, done })
  }

  /** Completes the confirmed calls, and drops those from an earlier leadership. Call it after every Raft output. */
  progressed(): void {
    if (this.#waiting.length === 0) return
    const { role, term, confirmedRound } = this.#machine.status()
    const valid = this.#waiting.filter((waiter) => role === 'leader' && waiter.term === term)
    this.#waiting = valid.filter(({ round }) => round > confirmedRound)
    for (const { round, done } of valid) if (round <= confirmedRound) done()
  }
}
