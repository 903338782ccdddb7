import type { Timers } from '@millrace/base'

/**
 * Batches the work of one turn of the event loop. Requests and messages that arrive in a turn only add work. At its end the stages run in
 * order, each for all the work that was added: write, send, respond. If a stage adds work for an earlier one, that runs in another turn.
 */
export class Turn {
  private readonly timers: Timers
  private readonly stages: (() => void)[] = []
  private scheduled = false
  private ended = false

  constructor(timers: Timers) {
    this.timers = timers
  }

  /** Adds a stage; stages run in the order in which they were added. */
  stage(run: () => void): void {
    this.stages.push(run)
  }

  /** Schedules a run of the stages at the end of this turn. */
  schedule(): void {
    if (this.scheduled || this.ended) return
    this.scheduled = true
    this.timers.endOfTurn(this.run)
  }

  end(): void {
    this.ended = true
  }

  private readonly run = (): void => {
    this.scheduled = false
    if (this.ended) return
    for (const stage of this.stages) stage()
  }
}
