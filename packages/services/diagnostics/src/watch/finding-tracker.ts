import type { Finding } from '../finding.ts'

/** Tracks when each finding first appeared. For findings of the first refresh, that time is unknown. */
export class FindingTracker {
  private since: ReadonlyMap<string, number | null> | null = null

  /** Returns the findings with their start times filled in, where known. */
  withStartTimes(findings: readonly Finding[], nowMs: number): readonly Finding[] {
    const since = new Map<string, number | null>()
    const dated = findings.map((finding) => {
      const { kind, subject, sinceMs } = finding
      const key = `${kind} ${subject?.type} ${subject?.name}`
      const before = this.since?.get(key)
      const begun = sinceMs ?? (before === undefined ? (this.since === null ? null : nowMs) : before)
      since.set(key, begun)
      return begun === sinceMs ? finding : { ...finding, sinceMs: begun }
    })
    this.since = since
    return dated
  }
}
