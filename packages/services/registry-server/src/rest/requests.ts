import { setImmediate } from 'node:timers/promises'
import type { Limits } from '../subjects/limits.ts'
import { ParsedSchemas } from '../subjects/parsed-schemas.ts'
import { RestError } from '../subjects/rest-error.ts'
import type { RegistryState } from '../subjects/state.ts'
import type { Work } from '../subjects/work.ts'
import type { Decision, RegistryLog } from '../topic/registry-log.ts'

/** The client that waits for a response. Work for a client that has disconnected is aborted. */
interface Client {
  readonly socket: { readonly destroyed: boolean }
}

/** Serves requests from the state, and writes their changes to the log. */
export class Requests {
  readonly state: RegistryState
  readonly schemas: ParsedSchemas
  readonly limits: Limits
  private readonly log: RegistryLog
  /**
   * The value of `state.restarts` when the log was last read to its end, or null before that. A partly read state can
   * still show deleted or replaced entries.
   */
  private readRestarts: number | null = null
  private turn: Promise<unknown> = Promise.resolve()

  constructor(state: RegistryState, log: RegistryLog, limits: Limits) {
    this.state = state
    this.schemas = new ParsedSchemas(state.schemas)
    this.limits = limits
    this.log = log
  }

  get isRead(): boolean {
    return this.readRestarts === this.state.restarts
  }

  /**
   * Reads immutable data, such as the schema of an ID. Catches up with the log only on a miss, in case another instance
   * has just written it.
   */
  async readImmutable<T>(read: () => T): Promise<T> {
    if (!this.isRead) return this.readLatest(read)
    try {
      return read()
    } catch (error) {
      if (!(error instanceof RestError) || ![403, 404].includes(error.status)) throw error
      return this.readLatest(read)
    }
  }

  /** Reads mutable data after catching up with everything that was written before the request. */
  async readLatest<T>(read: () => T): Promise<T> {
    await this.current()
    return read()
  }

  change<T>(decide: () => Decision<T>): Promise<T> {
    return this.log.write(decide)
  }

  async latestWork<T>(client: Client, start: () => Work<T>): Promise<T> {
    await this.current()
    return this.runToCompletion(client, start)
  }

  /**
   * Makes a change in two phases. The costly work runs first, interleaved with other requests. The decision is then
   * made with other writers excluded. Starts over if a concurrent change requires more work.
   */
  async changeAfterWork<T>(client: Client, start: () => Work<Decision<T>>): Promise<T> {
    await this.current()
    for (;;) {
      const prepared = await this.runToCompletion(client, start)
      if (prepared.records.length === 0) return prepared.answer
      const decided = await this.log.write<{ readonly answer: T } | null>(() => {
        const step = start().next()
        if (step.done !== true) return { records: [], answer: null }
        return { records: step.value.records, answer: { answer: step.value.answer } }
      })
      if (decided !== null) return decided.answer
    }
  }

  private async current(): Promise<void> {
    await this.log.current()
    this.readRestarts = this.state.restarts
  }

  /**
   * Runs the work step by step. Starts over if the state is reset, because the state is incomplete while it reloads.
   */
  private async runToCompletion<T>({ socket }: Client, start: () => Work<T>): Promise<T> {
    let work: Work<T> | null = null
    let { restarts } = this.state
    for (;;) {
      while (!this.isRead) await this.current()
      if (work === null || restarts !== this.state.restarts) work = start()
      restarts = this.state.restarts
      const step: IteratorResult<unknown, T> = work.next()
      if (step.done === true) return step.value
      await this.nextTurn()
      if (socket.destroyed) throw new RestError(499, 499, 'The client has closed the connection.')
    }
  }

  /** Waits for a turn. Only one costly step runs per event loop turn, however many requests are waiting. */
  private nextTurn(): Promise<unknown> {
    return (this.turn = this.turn.then(() => setImmediate()))
  }
}
