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

/** Makes the change, and resolves with what the page says about it. */
type Work = (onProgress: (progress: string) => void) => Promise<Markup>

/** A deletion or an undelete, which copies records to or from the bucket for longer than a browser waits. */
export class TopicJob implements Job {
  /** For example `Deleting topic orders`. */
  readonly title: string
  private progress = ''
  private outcome: Markup | null = null

  constructor(title: string, work: Work) {
    this.title = title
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

  /** The change must finish even if nobody watches it. */
  stop(): void {}

  render(): Markup {
    return (
      this.outcome ??
      html`<p class="note">
        <progress aria-label="${this.title}"></progress> ${this.title}. ${this.progress}
        <noscript><a href="">Refresh</a></noscript>
      </p>`
    )
  }
}

/** Starts a job, unless a form that was sent twice has started it already. */
export function startJob(visitor: Visitor, title: string, work: Work): void {
  if (jobsOf(visitor).some((job) => job.isRunning && job.title === title)) return
  JOBS.add(visitor, title, new TopicJob(title, work))
}

/** The running jobs of a user and the latest one, the newest first. */
export function jobsOf(visitor: Visitor): readonly TopicJob[] {
  return JOBS.allOf(visitor)
    .map(([, job]) => job)
    .filter((job, at) => at === 0 || job.isRunning)
}
