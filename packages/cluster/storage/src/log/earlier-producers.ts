import { type Done, isResourceShortage, replaceSmallFile } from '@millrace/base'
import { EARLIER_PRODUCERS } from '../disk/file-names.ts'
import { coalesce } from '../disk/flow.ts'
import type { BatchObserver } from '../types.ts'
import type { LogState } from './log-state.ts'

const NEWLINE = 10

/**
 * Persists the producer state for the records that a tiered log no longer has locally. Producer snapshots are only a
 * cache, and if they were lost, this state could not be rebuilt from the local segments.
 *
 * The file has a line with the topic ID and an offset, followed by the producer state as of that offset. The file is
 * usable only while the local log starts at or below that offset. It is therefore rewritten at each segment roll,
 * before the rolled segment can be uploaded and deleted.
 */
export class EarlierProducers {
  private readonly log: LogState
  private readonly observer: BatchObserver
  private content: readonly Uint8Array[] = []
  private readonly write = coalesce((done) => this.writeNow(done))

  constructor(log: LogState, observer: BatchObserver) {
    this.log = log
    this.observer = observer
  }

  get path(): string {
    return `${this.log.dir}/${EARLIER_PRODUCERS}`
  }

  /**
   * Persists the producer state for the records below `offset`. Calls `done` once the state is on disk, or if the log
   * or its directory goes out of service first.
   */
  save(offset: number, done: () => void): void {
    const { log } = this
    const state = this.observer.snapshotBelow?.(offset)
    if (state === undefined) return done()
    const content = [new TextEncoder().encode(`${log.topicId} ${offset}\n`), state]
    this.content = content
    log.deps.retryOnExhaustion(this.write)((error) => {
      if (error !== null && !isResourceShortage(error) && error.code !== 'ECLOSED' && log.isUsable) log.deps.fail(error)
      if (this.content === content) this.content = []
      done()
    })
  }

  /**
   * Loads the producer state for the records below offset `first` into the observer. `bytes` is the file's content.
   * Returns false if the file is stale or damaged.
   */
  load(bytes: Uint8Array, first: number): boolean {
    const { log, observer } = this
    const stateAt = bytes.indexOf(NEWLINE) + 1
    const [topicId, offset] = new TextDecoder().decode(bytes.subarray(0, stateAt)).split(' ')
    // Do not load a stale state: it lacks the producers' latest batches, so their next batches would be rejected.
    if (Number(offset) < first) return false
    if (topicId === log.topicId && observer.load(bytes.subarray(stateAt), first))
      return observer.load(observer.snapshotBelow?.(first) ?? null, first)
    const event =
      'the state of earlier producers is damaged; a retry of a batch below the local log start is not detected'
    log.deps.world.log.warn({ path: this.path }, event)
    return false
  }

  private writeNow(done: Done<void>): void {
    const { log, content } = this
    // Write nothing for a closed log, because its directory may belong to another log by now.
    if (!log.isUsable || content.length === 0) return done(null)
    replaceSmallFile(log.deps.world.disk, log.dir, EARLIER_PRODUCERS, content)(done)
  }
}
