import { OVERDUE_MS } from '@millrace/base'
import { effectiveLogStart, type TierHead } from '@millrace/metadata'
import type { ManifestPage, RemoteSegment } from '../format/types.ts'
import { committedManifest, committedPage, isLost, type Listed } from './committed-manifest.ts'
import { deletableEnd, type LeaderPartition, segmentAfter } from './leader-partition.ts'
import { perform, type Job, type Task } from './task.ts'

/** What retention needs to know of a segment. */
type Expirable = Pick<RemoteSegment, 'endOffset' | 'bytes' | 'maxTimestamp' | 'uploadedMs' | 'modifiedMs'>

/**
 * A summary of a head's manifest, so that an idle partition needs neither bucket requests nor the whole manifest in
 * memory.
 */
interface Summary {
  readonly head: TierHead
  readonly manifestStart: number
  readonly newestMs: number
  /** The oldest retained segment; null if there is none. */
  readonly oldest: Expirable | null
  /** The size of the retained segments. */
  readonly bytes: number
}

/** Applies `retention.ms` and `retention.bytes` to both tiers together, by raising the head's start offset. */
export class TierRetention {
  private readonly led: LeaderPartition
  private summary: Summary | null = null

  /** Expires uploaded segments. */
  readonly remote: Job = {
    action: 'apply retention to the remote tier',
    due: () => (this.isRemoteDue() ? 'bucket' : null),
    run: () => this.expireRemote(),
  }

  /**
   * The job that applies retention to segments that have not been uploaded. Expiring such a segment also expires all
   * earlier records. This job works even while the bucket is down.
   */
  readonly local: Job = {
    action: 'apply retention to segments that are not uploaded',
    due: () => (this.localTarget() > 0 ? 'controller' : null),
    run: () => this.raiseStart(this.localTarget()),
  }

  constructor(led: LeaderPartition) {
    this.led = led
  }

  /** Whether the committed manifest is known to have a lower start offset than the head. */
  get isManifestBehind(): boolean {
    const { manifest, startOffset } = this.led.head()
    return this.summary?.head.manifest === manifest && this.summary.manifestStart < startOffset
  }

  private isRemoteDue(): boolean {
    const { led, summary } = this
    const head = led.head()
    if (head.manifest === null) return false
    if (summary?.head.manifest !== head.manifest || summary.head.startOffset !== head.startOffset) return true
    return summary.oldest !== null && this.isExpired(summary.oldest, summary.bytes + this.bytesAbove(head))
  }

  private *expireRemote(): Task {
    const head = this.led.head()
    try {
      const listed = yield* committedManifest(this.led.id, head)
      const { start, ...retained } = yield* this.findOldest(head, listed)
      yield* this.raiseStart(start)
      const raised = { ...head, startOffset: start }
      this.summary = { head: raised, manifestStart: listed.startOffset, newestMs: newestTimestamp(listed), ...retained }
    } catch (error) {
      // Ignore a missing object if the head has changed meanwhile, because the old head's objects may have been
      // removed.
      if (!isLost(error) || this.led.head().version === head.version) throw error
    }
  }

  private *findOldest(head: TierHead, listed: Listed): Task<Pick<Summary, 'oldest' | 'bytes'> & { start: number }> {
    const localBytes = this.bytesAbove(head)
    let { bytes, startOffset: start } = head
    for (const span of [...listed.pages, ...listed.segments]) {
      if (span.endOffset <= start) {
        bytes -= span.bytes
        continue
      }
      // Commit the new start offset before reading the next manifest page, because that read can fail if the page is
      // lost.
      if ('segments' in span) yield* this.raiseStart(start)
      for (const segment of 'segments' in span ? yield* this.readSegments(span, head, bytes + localBytes) : [span]) {
        if (segment.endOffset > start && !this.isExpired(segment, bytes + localBytes))
          return { oldest: segment, bytes, start }
        bytes -= segment.bytes
        start = Math.max(start, segment.endOffset)
      }
    }
    return { oldest: null, bytes: 0, start }
  }

  /**
   * Reads the segments of a manifest page. If the page is lost but its whole range has expired, it is treated as a
   * single segment, so that retention can drop it. Any other lost page is an error.
   */
  private *readSegments(page: ManifestPage, head: TierHead, totalBytes: number): Task<readonly Expirable[]> {
    try {
      return yield* committedPage(this.led.id, page)
    } catch (error) {
      const whole = { ...page, uploadedMs: page.maxTimestamp >= 0 ? page.maxTimestamp : Infinity }
      if (isLost(error) && this.led.head().version === head.version && this.isExpired(whole, totalBytes)) return [whole]
      throw error
    }
  }

  /** Whether the oldest segment has expired. As in a local log, deletion by size leaves at least `retention.bytes`. */
  private isExpired(oldest: Expirable, totalBytes: number): boolean {
    const { retentionBytes } = this.led.retention()
    if (retentionBytes >= 0 && totalBytes - oldest.bytes >= retentionBytes) return true
    return this.isOld(retentionTimestamp(oldest)) && !this.distrustsWallClock(oldest)
  }

  /**
   * Whether the wall clock is probably wrong, because it makes the oldest segment look long overdue for deletion. With
   * a correct clock, an earlier leader would have deleted that segment already, unless retention was lowered or the
   * cluster was down. In a restored log the records' own time counts too, because the new cluster uploads the log's
   * tail.
   */
  private distrustsWallClock(oldest: Expirable | null): boolean {
    if (oldest === null || !this.led.isClockNew()) return false
    const writtenMs = this.led.wasRestored() ? retentionTimestamp(oldest) : Infinity
    return this.isOld(Math.min(writtenMs, oldest.uploadedMs) + OVERDUE_MS)
  }

  private isOld(timestamp: number): boolean {
    const { retentionMs } = this.led.retention()
    return retentionMs >= 0 && this.led.ageMs(timestamp) > retentionMs
  }

  /** The total size of the local segments that lie entirely beyond the remote tier. */
  private bytesAbove({ endOffset }: TierHead): number {
    const segments = this.led.isSuspect() ? [] : this.led.segments()
    return segments.slice(segmentAfter(segments, endOffset - 1)).reduce((sum, { size }) => sum + size, 0)
  }

  /**
   * Returns the new start offset if local segments have expired before being uploaded, or else 0. Timestamps can be out
   * of order, so a segment expires by age only if all remote records before it have expired too.
   */
  private localTarget(): number {
    const { led, summary } = this
    if (led.mode === 'off' || led.isSuspect()) return 0
    const head = led.head()
    const isAllLocal = effectiveLogStart(head, led.localStart()) >= led.localStart()
    const isRemoteOld =
      summary?.head.manifest === head.manifest &&
      this.isOld(summary.newestMs) &&
      !this.distrustsWallClock(summary.oldest)
    const { retentionMs, retentionBytes } = led.retention()
    const end = led.expiredEnd({ retentionBytes, retentionMs: isAllLocal || isRemoteOld ? retentionMs : -1 })
    return end > Math.max(deletableEnd(head), led.localStart()) ? end : 0
  }

  private *raiseStart(startOffset: number): Task {
    const { id, leaderEpoch } = this.led
    const commit = { topicId: id.topicId, partition: id.partition, leaderEpoch, startOffset, next: null }
    if (startOffset > this.led.head().startOffset) yield* perform({ kind: 'commit', commit })
  }
}

function retentionTimestamp({ maxTimestamp, uploadedMs, modifiedMs = uploadedMs }: Expirable): number {
  return maxTimestamp >= 0 ? maxTimestamp : modifiedMs
}

/**
 * Returns the newest timestamp in a manifest, for retention. If a page's records have no timestamps, their upload time
 * counts instead. Pages do not store upload times, so the upload time of the first segment after the pages serves as an
 * upper bound.
 */
function newestTimestamp({ pages, segments }: Listed): number {
  const pagedMs = segments[0]?.uploadedMs ?? Infinity
  const times = [
    ...pages.map(({ maxTimestamp }) => (maxTimestamp >= 0 ? maxTimestamp : pagedMs)),
    ...segments.map(retentionTimestamp),
  ]
  return times.reduce((newest, time) => Math.max(newest, time), -1)
}
