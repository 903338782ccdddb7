import { ErrorCode, isRetryTopic } from '@millrace/base'
import { type ShareState, truncateSnapshot } from '@millrace/share'
import { logFields, type Leadership } from './deps.ts'

const TRUNCATED =
  'a share group is ahead of the log, after an unclean election or a reset beyond its end: delivering the records from endOffset on'

export interface LoadedState extends ShareState {
  /** Whether an earlier leader may still be delivering records. */
  readonly hasPredecessor: boolean
}

type Loaded = (error: ErrorCode, state: LoadedState | null) => void

type Summary = Omit<ShareState, 'batches'> & { readonly leaderEpoch: number }

/**
 * Reads a share partition's state and reconciles it with the log. The result must be persisted before any record is
 * delivered.
 */
export class StateLoader {
  private readonly leadership: Leadership
  /**
   * A summary of the stored state, which tells us the leader epoch that wrote the state. A full read overwrites that
   * epoch with ours, possibly even if the read fails. We therefore fetch the summary before the first full read, and
   * reuse it on retries.
   */
  private summary: Summary | null = null

  constructor(leadership: Leadership) {
    this.leadership = leadership
  }

  attempt(done: Loaded): void {
    if (this.summary !== null) return this.read(this.summary, done)
    this.leadership.deps.states.summary(this.leadership.key, (error, summary) => {
      this.summary = summary
      if (summary === null) done(error, null)
      else this.read(summary, done)
    })
  }

  private read(summary: Summary, done: Loaded): void {
    const { leadership } = this
    leadership.deps.states.read(leadership.key, leadership.leaderEpoch, (error, state) => {
      if (state === null) return done(error, null)
      if (state.startOffset < 0) return resolveStart(leadership, state, done)
      const isUnchanged =
        state.stateEpoch === summary.stateEpoch &&
        state.startOffset === summary.startOffset &&
        state.deliveryCompleteCount === summary.deliveryCompleteCount
      fitToLog(leadership, { state, writerEpoch: isUnchanged ? summary.leaderEpoch : -1 }, done)
    })
  }
}

/**
 * Drops any share state for records that the log has lost in an unclean election, because new records may reuse their
 * offsets. `writerEpoch` is the leader epoch in which the state was written. The state is truncated at that epoch's end
 * offset in the log.
 */
function fitToLog(leadership: Leadership, stored: { state: ShareState; writerEpoch: number }, done: Loaded): void {
  const { deps, replica, leaderEpoch } = leadership
  const { state, writerEpoch } = stored
  replica.epochEnd(writerEpoch < 0 ? leaderEpoch : writerEpoch, leaderEpoch, ({ error, endOffset }) => {
    if (error !== ErrorCode.NONE) return done(error, null)
    const fitted = endOffset < 0 ? state : truncateSnapshot(state, endOffset)
    if (fitted !== state)
      deps.log.warn('truncated', { ...logFields(leadership), startOffset: state.startOffset, endOffset }, TRUNCATED)
    done(ErrorCode.NONE, { ...fitted, stateEpoch: state.stateEpoch, hasPredecessor: leaderEpoch > 0 })
  })
}

/** Applies `share.auto.offset.reset`. */
function resolveStart({ deps, key, replica, leaderEpoch }: Leadership, state: ShareState, done: Loaded): void {
  const { autoOffsetReset, isolation } = deps.settingsFor(key.groupId)
  const startAt = ({ error, offset }: { error: ErrorCode; offset: number }): void =>
    done(error, error === ErrorCode.NONE ? { ...state, startOffset: offset, hasPredecessor: false } : null)
  // Always read a retry topic from the start. A retry can be written before any worker has fetched from the topic, and
  // starting at the latest offset would skip that retry.
  if (autoOffsetReset === 'earliest' || isRetryTopic(replica.topic)) return startAt(replica.earliestOffset(leaderEpoch))
  // Read the latest offset before the search, so that a record that arrives during the search is not skipped.
  const latest = replica.latestOffset(leaderEpoch, isolation)
  if (autoOffsetReset === 'latest') return startAt(latest)
  const timestamp = Math.max(0, deps.world.clock.wallMs() - autoOffsetReset.byDurationMs)
  replica.offsetForTimestamp(timestamp, { currentLeaderEpoch: leaderEpoch, isolation }, (error, hit) =>
    startAt(error === ErrorCode.NONE && hit === null ? latest : { error, offset: hit?.offset ?? -1 }),
  )
}
