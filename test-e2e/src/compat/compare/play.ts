import { setTimeout as sleep } from 'node:timers/promises'
import type { Action } from './action.ts'
import { Fixture } from './scene.ts'
import { ACTIONS, type Step } from './sequence.ts'

export interface PlayOptions {
  readonly ports: readonly number[]
  readonly prefix: string
  /** How long a request must go without a response to count as blocked on other requests. */
  readonly settleMs: number
}

/**
 * A request counts as blocked only after the system has answered `settleMs / SETTLE_MS_PER_PROBE` probe requests.
 * Elapsed time alone is not enough, because a busy machine can delay any response beyond `settleMs`.
 */
const SETTLE_MS_PER_PROBE = 5

/**
 * Sends a sequence's requests in order, and returns one string per request. The string has the response to that
 * request, plus the responses to any earlier requests that it unblocked.
 */
export async function play(steps: readonly Step[], options: PlayOptions): Promise<readonly string[]> {
  const fixture = new Fixture(options)
  const stage = new Stage(fixture, options.settleMs)
  await fixture.begin()
  try {
    const answers: string[] = []
    for (const step of steps) answers.push(await stage.next(step))
    return answers
  } finally {
    await fixture.end()
  }
}

/** Tracks the pending requests, and the responses that have not been reported yet. */
class Stage {
  private readonly fixture: Fixture
  private readonly settleMs: number
  private readonly waiting = new Set<number>()
  private answered = new Map<number, unknown>()
  private count = 0

  constructor(fixture: Fixture, settleMs: number) {
    this.fixture = fixture
    this.settleMs = settleMs
  }

  async next({ action: name, chosen }: Step): Promise<string> {
    const action = ACTIONS[name] as Action
    const number = this.count++
    this.waiting.add(number)
    const answer = action
      .play(this.fixture, chosen)
      .catch((error: unknown) => (error instanceof Error ? error.message : String(error)))
      .then((value) => {
        this.waiting.delete(number)
        this.answered.set(number, value)
      })
    if (!action.waits) await answer
    await this.settle()
    const { answered } = this
    this.answered = new Map()
    const own = answered.has(number) ? this.fixture.labels.textOf(answered.get(number)) : 'waits'
    answered.delete(number)
    const others = [...answered].toSorted(([a], [b]) => a - b)
    return [own, ...others.map(([of, value]) => `answer to ${of + 1}: ${this.fixture.labels.textOf(value)}`)].join('; ')
  }

  /** Waits until no more responses arrive. */
  private async settle(): Promise<void> {
    let open = -1
    while (this.waiting.size > 0 && this.waiting.size !== open) {
      open = this.waiting.size
      const deadline = Date.now() + this.settleMs
      let probes = Math.ceil(this.settleMs / SETTLE_MS_PER_PROBE)
      while (this.waiting.size === open && (probes > 0 || Date.now() < deadline)) {
        if (probes-- > 0) await this.fixture.askForState()
        await sleep(2)
      }
    }
  }
}
