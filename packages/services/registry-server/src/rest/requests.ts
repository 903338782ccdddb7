import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import type { Limits } from '../subjects/limits.ts'
import { ParsedSchemas } from '../subjects/parsed-schemas.ts'
import { RestError, restErrors } from '../subjects/rest-error.ts'
import type { RegistryState } from '../subjects/state.ts'
import type { Work } from '../subjects/work.ts'
import type { Decision, RegistryLog } from '../topic/registry-log.ts'

/** The pauses between the lookups of a schema that a mirror topic may not have received yet. */
const COPY_PAUSES_MS = [50, 100, 200, 400, 800, 1_600]

/** The client that waits for a response. Work for a client that has disconnected is aborted. */
interface Client {
  readonly socket: { readonly destroyed: boolean }
}

/** Executes REST requests. Reads are served from the in-memory state, and changes are written to the registry's log. */
export class Requests {
  readonly state: RegistryState
  readonly schemas: ParsedSchemas
  readonly limits: Limits
  private readonly log: RegistryLog
  /**
   * Detects whether the state is still loading, and so may be outdated. `state.restarts` counts the reloads, and is
   * copied here each time the log has been read to its end. Null until the first complete read.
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
   * Reads immutable data, such as the schema for an ID, from the local state. If the data is not found, this catches up
   * with the log and tries again, because another instance may have just written the data.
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

  /**
   * Looks up a schema by its ID. In a migration, a record can be copied before its schema. So if `mayBeNewer` is true
   * for a missing one, this waits for it, and then fails with a retriable error.
   */
  async readSchema<T>(read: () => T, mayBeNewer: () => boolean): Promise<T> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await this.readImmutable(read)
      } catch (error) {
        if (!(error instanceof RestError) || error.status !== 404 || !mayBeNewer()) throw error
        // Look once more, because the schema may have arrived just before the promotion.
        if (!(await this.log.isMirrored())) return this.readLatest(read)
        if (attempt === COPY_PAUSES_MS.length) throw restErrors.notCopied(error.message)
        await sleep(COPY_PAUSES_MS[attempt])
      }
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
   * Makes a change by running `start` twice. The first run does the costly work, interleaved with other requests, and
   * caches the results. The second run excludes other writers, and builds the records to write from the cache. If a
   * concurrent change has made more work necessary, both runs are repeated.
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
