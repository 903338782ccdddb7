import type { MemoryLogger } from '@millrace/runtime'
import type { SimSchedule } from '@millrace/sim-world'

/** A base class for tests in virtual time, which advances only while the test is waiting. */
export abstract class VirtualScenario {
  readonly schedule: SimSchedule
  readonly log: MemoryLogger

  constructor(schedule: SimSchedule, log: MemoryLogger) {
    this.schedule = schedule
    this.log = log
  }

  /** Returns diagnostic text for the error message when a wait times out. */
  protected abstract describe(): string

  /** Runs simulated events until the condition holds, letting the test's other pending promises proceed in between. */
  async until(condition: () => boolean, what: string, limitMs = 60_000): Promise<void> {
    const endUs = this.schedule.nowUs + limitMs * 1000
    for (; !condition(); await Promise.resolve()) {
      if (this.schedule.step(endUs)) continue
      const lines = this.log.lines.slice(-40).map(({ fields, event }) => `\n  ${event} ${JSON.stringify(fields)}`)
      throw new Error(`still waiting for ${what}: ${this.describe()}${lines.join('')}`)
    }
  }

  async pause(ms: number): Promise<void> {
    const endUs = this.schedule.nowUs + ms * 1000
    while (this.schedule.step(endUs)) await Promise.resolve()
    this.schedule.pass(endUs)
  }

  /** Waits until `ask` has called its callback. */
  async answer<T>(ask: (answered: (value: T) => void) => void): Promise<T> {
    const answers: T[] = []
    ask((value) => void answers.push(value))
    await this.until(() => answers.length > 0, 'an answer')
    return answers[0] as T
  }
}
