import { html, type Markup } from '@millrace/base'
import type { Visitor } from '../../visitors/visitor.ts'
import { toProblem } from '../failures.ts'
import { type Job, VisitorJobs } from '../jobs/visitor-jobs.ts'
import { fixText } from '../overview/finding-line.ts'

const HOUR_MS = 3_600_000
const JOBS = new VisitorJobs<TopicJob>({
  maxPerVisitor: 3,
  maxKept: 100,
  maxRunning: Infinity,
  stoppedAfterMs: HOUR_MS,
  keptMs: 0,
})

interface TopicChange {
  readonly action: 'Deleting' | 'Undeleting'
  readonly topic: string
}

/** Performs the change, and resolves with the message to show. */
type Work = (onProgress: (progress: string) => void) => Promise<Markup>

/**
 * A topic deletion or undelete. It runs in the background, because copying records to or from the bucket can outlast a
 * browser request.
 */
export class TopicJob implements Job {
  /** The job's heading, such as `Deleting topic orders`. */
  readonly title: string
  private readonly topic: string
  private progress = ''
  private outcome: Markup | null = null
  /** Whether the topic existed when the outcome was first shown. */
  private existed: boolean | null = null

  constructor(change: TopicChange, work: Work) {
    const title = titleOf(change)
    this.title = title
    this.topic = change.topic
    void work((progress) => (this.progress = progress)).then(
      (outcome) => (this.outcome = outcome),
      (error: unknown) => {
        const { message, fix } = toProblem(error)
        this.outcome = html`<p class="note err" role="alert">
          ${title} has failed: ${message} ${fix !== null && fixText(fix)}
        </p>`
      },
    )
  }

  get isRunning(): boolean {
    return this.outcome === null
  }

  /** Does nothing, because the change must finish even if nobody is watching. */
  stop(): void {}

  /** Renders the progress, or the outcome for as long as it is true of the topics that exist. */
  render(existing: ReadonlySet<string>): Markup | null {
    if (this.outcome === null)
      return html`<p class="note">
        <progress aria-label="${this.title}"></progress> ${this.title}. ${this.progress}
        <noscript><a href="">Refresh</a></noscript>
      </p>`
    this.existed ??= existing.has(this.topic)
    return this.existed === existing.has(this.topic) ? this.outcome : null
  }
}

function titleOf({ action, topic }: TopicChange): string {
  return `${action} topic ${topic}`
}

/** Starts a job, unless the same job is already running. That happens if a form is submitted twice. */
export function startJob(visitor: Visitor, change: TopicChange, work: Work): void {
  const title = titleOf(change)
  if (jobsOf(visitor).some((job) => job.isRunning && job.title === title)) return
  const release = visitor.retain()
  JOBS.add(visitor, title, new TopicJob(change, (onProgress) => work(onProgress).finally(() => void release())))
}

/** Returns a user's running jobs and their most recent job, newest first. */
export function jobsOf(visitor: Visitor): readonly TopicJob[] {
  return JOBS.allOf(visitor)
    .map(([, job]) => job)
    .filter((job, at) => at === 0 || job.isRunning)
}
