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
  /** `state.restarts` when everything in the log was last applied; null before. Until then, what was deleted or replaced can look as if it still existed. */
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

  /** For immutable data, such as the schema of an id. Catches up with the log only on a miss, because another instance may have just written it. */
  async readImmutable<T>(read: () => T): Promise<T> {
    if (!this.isRead) return this.readLatest(read)
    try {
      return read()
    } catch (error) {
      if (!(error instanceof RestError) || ![403, 404].includes(error.status)) throw error
      return this.readLatest(read)
    }
  }

  /** For mutable data: the response reflects everything that was written before the request. */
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
   * Does the costly work first, interleaved with other requests, and then decides while no other writer can write. If that needs further work, because another
   * request has changed something in the meantime, it starts over.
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

  /** Starts over if the state restarts, because it has only some of the records then. */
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

  /** One costly step in each turn of the event loop, however many requests wait. */
  private nextTurn(): Promise<unknown> {
    return (this.turn = this.turn.then(() => setImmediate()))
  }
}
