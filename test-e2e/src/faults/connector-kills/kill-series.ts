import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { type Outcome, type PipelineOptions, Pipelines } from './pipelines.ts'
import type { Part, Fixture } from './scene.ts'

/** The connector activities that a kill can interrupt: the snapshot, change streaming and multipart uploads. */
export const PHASES = ['snapshot', 'stream', 'upload'] as const
export type Phase = (typeof PHASES)[number]

export interface Kill extends Outcome {
  /** The activities that were in progress at the kill. */
  readonly phases: readonly Phase[]
}

const START_MS = 120_000
/** The maximum delay from the start of a snapshot to the kill. A snapshot takes more than twice as long. */
const MOMENT_MS = 1_500
const UPLOAD_MS = 1_000
const POLL_INTERVAL_MS = 100
/** How long the rows keep changing after the killed process is back. */
const AFTERWARDS_MS = 500

/**
 * Kills processes while one set of pipelines is streaming and another is taking its snapshot. Each set is checked after
 * two kills: one during its snapshot, and one while it is streaming.
 */
export class KillSeries {
  private readonly fixture: Fixture
  private readonly options: PipelineOptions
  /** The running pipelines: the set that is streaming, then the set that is taking its snapshot. */
  private open: Pipelines[] = []

  constructor(fixture: Fixture, options: PipelineOptions) {
    this.fixture = fixture
    this.options = options
  }

  /**
   * Starts a new set of pipelines, and kills a process at a random moment. Then finishes the previous set, checks it
   * and returns its results.
   */
  async kill(part: Part): Promise<Kill> {
    const { fixture } = this
    const older = this.open[0] ?? (await this.begin())
    older.change()
    await older.streaming()
    const newer = await this.begin()
    const phases = await this.untilMoment(newer)
    await fixture.kill(part, this.options.chance)
    await sleep(AFTERWARDS_MS)
    await this.stop()
    const outcome = await older.finish()
    this.open.shift()
    return { ...outcome, phases }
  }

  /** Finishes and checks the remaining pipelines. */
  async end(): Promise<Outcome> {
    const outcome = await (this.open[0] as Pipelines).finish()
    this.open.shift()
    return outcome
  }

  /** Stops changing the tables. Safe to call after an error. */
  async stop(): Promise<void> {
    await Promise.all(this.open.map((pipelines) => pipelines.stop()))
  }

  private async begin(): Promise<Pipelines> {
    const pipelines = new Pipelines(this.fixture, this.options)
    this.open.push(pipelines)
    await pipelines.begin()
    return pipelines
  }

  /**
   * Waits for a good moment to kill: during a snapshot and, if possible, also during a multipart upload. An upload is
   * in progress about half of the time. Returns the phases that are active.
   */
  private async untilMoment(newer: Pipelines): Promise<readonly Phase[]> {
    const { bucket } = this.fixture
    const poll = async (isTrue: Promise<boolean>): Promise<true | null> => {
      if (await isTrue) return true
      await sleep(POLL_INTERVAL_MS)
      return null
    }
    await waitFor('a snapshot', START_MS, () => poll(newer.areInSnapshot()))
    await sleep(this.options.chance() * MOMENT_MS)
    const uploading = waitFor('an upload', UPLOAD_MS, () => poll(bucket.hasUploads()))
    const isUploading = await uploading.catch(() => false)
    const isReading = await newer.areInSnapshot()
    return PHASES.filter((phase) => phase === 'stream' || (phase === 'snapshot' ? isReading : isUploading))
  }
}
