import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { type Outcome, type PipelineOptions, Pipelines } from './pipelines.ts'
import type { Part, Fixture } from './scene.ts'

/** What the connectors do when a part is killed: read the first rows, read changes, and send files in parts. */
export const PHASES = ['snapshot', 'stream', 'upload'] as const
export type Phase = (typeof PHASES)[number]

export interface Kill extends Outcome {
  /** What was under way. */
  readonly phases: readonly Phase[]
}

const START_MS = 120_000
/** The longest pause between the beginning of a snapshot and the kill. A snapshot takes more than twice as long. */
const MOMENT_MS = 1_500
const UPLOAD_MS = 1_000
const POLL_INTERVAL_MS = 100
/** The rows keep changing for this time after the part is back. */
const AFTERWARDS_MS = 500

/**
 * Kills parts while some pipelines read changes and others their first rows. These read changes at the next kill, so that each pipeline sees two of them before
 * it is judged.
 */
export class KillSeries {
  private readonly fixture: Fixture
  private readonly options: PipelineOptions
  /** Those that read changes, and those that read their first rows. */
  private open: Pipelines[] = []

  constructor(fixture: Fixture, options: PipelineOptions) {
    this.fixture = fixture
    this.options = options
  }

  /** Kills a part at a random moment. Resolves with what is found in the pipelines that have seen their second kill. */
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

  /** Judges the last pipelines, too. */
  async end(): Promise<Outcome> {
    const outcome = await (this.open[0] as Pipelines).finish()
    this.open.shift()
    return outcome
  }

  /** Ends the changes, also after an error. */
  async stop(): Promise<void> {
    await Promise.all(this.open.map((pipelines) => pipelines.stop()))
  }

  private async begin(): Promise<Pipelines> {
    const pipelines = new Pipelines(this.fixture, this.options)
    this.open.push(pipelines)
    await pipelines.begin()
    return pipelines
  }

  /** Resolves in the midst of a snapshot, and while a file is sent in parts, which is the case for about half of the time. Returns what is under way then. */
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
