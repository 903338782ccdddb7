import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { changeOf } from '../../../../packages/connect/cdc/test/records.ts'
import type { Properties, SourcePosition, SourceRun } from '../../../../packages/connect/connect/src/index.ts'
import type { Database } from './dialect.ts'
import type { Topics } from './topics.ts'

const TAKE_MS = 200
const UNCOMMITTED_MS = 5
/** A small buffer makes a snapshot come in many batches. */
const BUFFER_BYTES = 64 << 10
/** MySQL cannot show a rebuilt table as of an earlier position, so the connector reads its current rows and logs this. */
const READ_LATE = 'the snapshot reads an altered table'

/** Runs the source connector as a worker would, and writes its records to the topics. */
export class Connector {
  /** The committed offsets, as of the last stop. */
  offsets: readonly SourcePosition[] = []
  /** The error with which the task has failed since its last start. */
  failure: string | null = null
  /** Whether offset commits are held back, so that a kill loses them. */
  isCommitLate = false
  private readonly database: Database
  private readonly topics: Topics
  private readonly note: (line: string) => void
  private run: SourceRun | null = null
  private writing: Promise<void> = Promise.resolve()
  private recordsLeft = 0

  constructor(database: Database, topics: Topics, note: (line: string) => void) {
    this.database = database
    this.topics = topics
    this.note = note
  }

  get isRunning(): boolean {
    return this.run !== null
  }

  get committed(): readonly SourcePosition[] {
    return this.run?.offsets ?? this.offsets
  }

  get status(): string {
    return this.run?.reports.statuses[0] ?? ''
  }

  /** Starts the task, and writes up to `maxRecords` records. If `operation` is given, only such records count. */
  async start(settings: Properties, maxRecords = Infinity, operation?: string): Promise<void> {
    const log = (level: string, event: string, fields: object): void => {
      if (event === READ_LATE && 'table' in fields) this.topics.readLate.add(String(fields.table))
      if (level === 'warn' || level === 'error') this.note(`-- log: ${event} ${JSON.stringify(fields)}`)
    }
    const run = await this.database.runSource(settings, {
      offsets: this.offsets,
      topics: this.topics.records,
      log,
      bufferBytes: BUFFER_BYTES,
    })
    // The harness commits whenever records are taken, but a worker commits only now and then. Unless it is about to
    // crash, it commits its first batch at once, for which a snapshot may wait with its locks.
    const commit = run.commit.bind(run)
    const isCrashing = this.isCommitLate
    const isFirst = (): boolean => !isCrashing && isDeepStrictEqual(run.offsets, this.offsets)
    run.commit = () => (this.isCommitLate && !isFirst() ? sleep(UNCOMMITTED_MS) : commit())
    this.run = run
    this.failure = null
    this.recordsLeft = maxRecords
    this.writing = this.write(run, operation)
  }

  /** Waits until `maxRecords` records are written, but no longer than the given time. */
  async untilWritten(maxMs: number): Promise<void> {
    await Promise.race([this.writing, sleep(maxMs, undefined, { ref: false })])
  }

  /** Stops the task. A kill loses the offsets that are not committed yet. */
  async end(how: 'stop' | 'kill'): Promise<void> {
    const { run } = this
    if (run === null) return
    this.recordsLeft = 0
    await this.writing
    this.isCommitLate = false
    if (how === 'stop') await run.commit()
    await run.stop().catch(() => undefined)
    this.offsets = run.offsets
    this.run = null
  }

  private async write(run: SourceRun, operation?: string): Promise<void> {
    while (this.recordsLeft > 0)
      try {
        for (const record of await run.take(1, TAKE_MS)) {
          this.topics.apply(record)
          if (operation === undefined || changeOf(record)[0] === operation) this.recordsLeft--
        }
      } catch (error) {
        const { message } = error as Error
        if (message.startsWith('only 0 of')) continue
        this.note(`-- the task has failed: ${message}`)
        this.failure = message
        return
      }
  }
}
