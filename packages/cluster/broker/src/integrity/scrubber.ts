import { batchSteps, LIMITS, runInTurns, type Steps, type Timer } from '@millrace/base'
import type { PartitionLog, ScrubOptions } from '@millrace/storage'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerEnv } from '../env.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import type { Repairs } from './repairs.ts'
import { readScrubStates, scrubKey, type ScrubState, writeScrubStates } from './scrub-checkpoint.ts'

/** A log is due this share of the interval early, and the rate suffices to read the whole directory in that time. */
const HEAD_START = 1 / 4
const MIN_BYTES_PER_MS = 1000
const MIN_SURVEY_MS = 100
const MAX_SURVEY_MS = 30_000

export interface ScrubberDeps {
  readonly directory: LogDirectory
  readonly slots: ReplicaSlots
  readonly repairs: Repairs
  /** Returns `log.scrub.interval.ms`. */
  readonly intervalMs: () => number
}

/** Scrubs the logs of one directory in the background, the one with the oldest check first. */
export class Scrubber {
  private readonly env: BrokerEnv
  private readonly deps: ScrubberDeps
  private states = new Map<string, ScrubState>()
  /** The logs whose stored suspects have been passed on. */
  private readonly known = new WeakSet<PartitionLog>()
  /** The due logs, the most urgent last. */
  private due: { readonly log: PartitionLog; readonly state: ScrubState }[] = []
  private intervalMs = 0
  private totalBytes = 0
  /** The earliest time at which the rate allows the next read. */
  private freeUs = 0
  private surveying: Timer | null = null
  private pause: Timer | null = null
  private isScrubbing = false
  private isChanged = false
  private isSaving = false
  private isStopped = false

  constructor(env: BrokerEnv, deps: ScrubberDeps) {
    this.env = env
    this.deps = deps
  }

  /** The time of the oldest check, or Infinity if no log has records. */
  get oldestCheckMs(): number {
    let oldest = Infinity
    for (const { checkedMs } of this.states.values()) oldest = Math.min(oldest, checkedMs)
    return oldest
  }

  start(): void {
    readScrubStates(this.deps.directory.logs, (states) => {
      this.states = states
      this.surveyNow()
    })
  }

  /** Applies a new interval at once. */
  settingsChanged(): void {
    if (this.surveying !== null && this.deps.intervalMs() !== this.intervalMs) this.surveyNow()
  }

  /** Records that all of a log was read in a pass that began at this time. */
  checked(log: PartitionLog, beganMs: number): void {
    const state = this.states.get(scrubKey(log))
    if (state !== undefined) state.checkedMs = Math.max(state.checkedMs, beganMs)
    this.isChanged = true
  }

  stop(): void {
    this.isStopped = true
    this.surveying?.cancel()
    this.pause?.cancel()
  }

  private surveyNow(): void {
    const { timers } = this.env.world
    this.surveying?.cancel()
    this.pause?.cancel()
    if (this.deps.directory.failure !== null) this.states.clear()
    if (this.isStopped || this.deps.directory.failure !== null) return
    this.intervalMs = this.deps.intervalMs()
    this.surveying = runInTurns(timers, batchSteps(LIMITS.replicasPerTurn, this.survey()), () => {
      const delayMs = Math.min(Math.max((this.intervalMs || Infinity) / 16, MIN_SURVEY_MS), MAX_SURVEY_MS)
      this.pause = timers.after(Math.ceil(delayMs * 1000), () => this.surveyNow())
      this.save()
      if (!this.isScrubbing) this.scrubNext()
    })
  }

  /** Brings the states up to date with the directory's logs, and finds those that are due. */
  private *survey(): Steps {
    const states = new Map<string, ScrubState>()
    const due: Scrubber['due'] = []
    let totalBytes = 0
    for (const { found, phase } of Array.from(this.deps.slots.slots())) {
      yield
      if (found?.directory !== this.deps.directory || phase !== 'serving' || found.log.sizeBytes === 0) continue
      const { log } = found
      const state = this.updatedState(log)
      states.set(scrubKey(log), state)
      totalBytes += log.sizeBytes
      if (this.isDue(state)) due.push({ log, state })
    }
    this.states = states
    this.totalBytes = totalBytes
    this.due = due.sort((a, b) => b.state.checkedMs - a.state.checkedMs)
  }

  private updatedState(log: PartitionLog): ScrubState {
    const { directory, repairs } = this.deps
    const integrity = directory.logs.integrity(log)
    const nowMs = this.env.world.clock.wallMs()
    const state = this.states.get(scrubKey(log)) ?? { checkedMs: Infinity, beganMs: 0, next: 0, end: 0, suspects: [] }
    if (!this.known.has(log)) for (const offset of state.suspects) integrity.suspect(offset)
    this.known.add(log)
    const { suspects } = integrity
    if (suspects.length > 0) repairs.request({ log, directory })
    this.isChanged ||= state.checkedMs > nowMs || suspects.join() !== state.suspects.join()
    // A time in the future comes from a wrong clock, and must not postpone the next pass.
    return Object.assign(state, { checkedMs: Math.min(state.checkedMs, nowMs), suspects })
  }

  private isDue({ checkedMs }: ScrubState): boolean {
    return this.intervalMs > 0 && this.env.world.clock.wallMs() - checkedMs >= (1 - HEAD_START) * this.intervalMs
  }

  private scrubNext(): void {
    this.isScrubbing = false
    for (let next = this.due.pop(); next !== undefined; next = this.due.pop()) {
      const { log, state } = next
      if (!this.isDue(state) || this.deps.slots.withLog(log) === null) continue
      this.isScrubbing = true
      if (state.beganMs === 0) Object.assign(state, { beganMs: this.env.world.clock.wallMs(), end: log.endOffset })
      return this.scrubSegment(log, state)
    }
  }

  /**
   * A pass skips a segment that is deleted or rewritten under it, and its end is fixed. Otherwise a log that changes
   * faster than it is scrubbed would stay the most urgent one for good.
   */
  private scrubSegment(log: PartitionLog, state: ScrubState): void {
    const integrity = this.deps.directory.logs.integrity(log)
    integrity.scrub(Math.max(state.next, log.logStart), this.options, (error, { endOffset, hasRebuiltIndex }) => {
      if (this.isStopped) return
      // The log stays due, so the next survey continues its pass.
      if (error !== null && endOffset < 0) return this.scrubNext()
      if (hasRebuiltIndex) this.env.counters.rebuiltIndexes++
      this.isChanged = true
      state.next = endOffset
      if (endOffset < Math.min(state.end, log.endOffset)) return this.scrubSegment(log, state)
      this.checked(log, state.beganMs)
      state.beganMs = state.next = 0
      this.scrubNext()
    })
  }

  private readonly options: ScrubOptions = {
    pace: (bytes, resume) => {
      const { clock, timers } = this.env.world
      const nowUs = clock.monotonicUs()
      const bytesPerMs = Math.max(this.totalBytes / (HEAD_START * Math.max(this.intervalMs, 1)), MIN_BYTES_PER_MS)
      this.env.counters.scrubbedBytes += bytes
      this.freeUs = Math.max(this.freeUs + (1000 * bytes) / bytesPerMs, nowUs)
      timers.after(Math.ceil(this.freeUs - nowUs), () => resume(!this.isStopped && this.intervalMs > 0))
    },
  }

  private save(): void {
    const { logs } = this.deps.directory
    if (!this.isChanged || this.isSaving || logs.full) return
    this.isChanged = false
    this.isSaving = true
    writeScrubStates(logs, this.states, (error) => {
      this.isSaving = false
      if (error === null || this.isStopped) return
      this.isChanged = true
      this.env.world.log.warn(
        { path: logs.path, error },
        'cannot save the progress of scrubbing; the next survey will retry',
      )
    })
  }
}
