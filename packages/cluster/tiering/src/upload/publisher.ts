import { assert, IoError, LIMITS } from '@millrace/base'
import { effectiveLogStart, type TierCommit, type TierHead } from '@millrace/metadata'
import { newObjectName, objectKey, type ObjectKind, partitionPrefix } from '../format/keys.ts'
import { totalSpanBytes, manifestExtent } from '../format/manifest.ts'
import type { Manifest, ManifestPage, RemoteSegment, RemoteSpan } from '../format/types.ts'
import { committedManifest, committedPage, isLost } from './committed-manifest.ts'
import { deletableEnd, type LeaderPartition, segmentAfter } from './leader-partition.ts'
import type { Garbage, Sweeper } from './sweeper.ts'
import { perform, type Job, type OffsetRange, type Task } from './task.ts'
import type { TierRetention } from './total-retention.ts'
import type { Replacement, TierEraser } from './tier-eraser.ts'

/** Segments that are uploaded within this time share one manifest and one commit. */
const LINGER_US = 1_000_000
const GATHERED_SEGMENTS = 16

/** The next tier head, while it is being prepared. */
interface Draft {
  readonly base: TierHead
  /** The segments uploaded so far. They are reused if a later step fails. */
  readonly segments: RemoteSegment[]
  /** The segment that an erasure has rewritten. */
  readonly replacement?: Replacement
  /**
   * The commit to send to the controller, set once the manifest is uploaded. A commit can take effect even after its
   * request has failed, so the outcome must be read from the tier head.
   */
  proposal: { readonly commit: TierCommit; readonly replaced: readonly Garbage[] } | null
}

interface PublisherParts {
  readonly retention: TierRetention
  readonly sweeper: Sweeper
  readonly eraser: TierEraser
  readonly events: PublisherEvents
}

/** What the publisher reports. */
export interface PublisherEvents {
  /** Called when a head with these new segments has been committed. */
  published(segments: readonly RemoteSegment[]): void
  /** Called when a committed manifest skips these offsets, because the local log no longer had them. */
  skipped(hole: OffsetRange): void
}

/**
 * Uploads a partition's sealed segments, and commits a new manifest that lists them. It also commits the segments that
 * an erasure has rewritten.
 *
 * | state    | next step                                            | after a failure                           |
 * |----------|------------------------------------------------------|-------------------------------------------|
 * | no draft | upload the sealed segments after the tier head's end | retry with a new object name              |
 * | uploaded | write pages and a manifest, without expired segments | retry with new names; reuse the segments  |
 * | proposed | send the commit to the controller                    | resend it until the tier head changes     |
 */
export class Publisher implements Job {
  readonly action = 'upload to the remote tier'
  private readonly led: LeaderPartition
  private readonly retention: TierRetention
  private readonly sweeper: Sweeper
  private readonly eraser: TierEraser
  private readonly events: PublisherEvents
  private draft: Draft | null = null
  /** The offset below which remote segments were removed to free space. The manifest may still list them. */
  private freedEnd = 0
  /** Uploads and an erasure take turns, so that neither can hold up the other. */
  private hasErasedLast = false

  constructor(led: LeaderPartition, parts: PublisherParts) {
    this.led = led
    this.retention = parts.retention
    this.sweeper = parts.sweeper
    this.eraser = parts.eraser
    this.events = parts.events
  }

  due(): ReturnType<Job['due']> {
    if (this.draft !== null) return this.draft.proposal === null ? 'bucket' : 'controller'
    if (this.nextRange() !== null || this.eraser.isDue) return 'upload'
    return this.retention.isManifestBehind ? 'bucket' : null
  }

  *run(): Task {
    const draft = this.draft ?? (yield* this.nextDraft())
    if (draft === null) return
    if (this.isOpen(draft)) {
      draft.proposal ??= yield* this.propose(draft)
      yield* perform({ kind: 'commit', commit: draft.proposal.commit })
    }
    if (!this.isOpen(draft)) this.resolve(draft)
  }

  private *nextDraft(): Task<Draft | null> {
    const hasUpload = this.nextRange() !== null || this.retention.isManifestBehind
    this.hasErasedLast = this.eraser.isDue && !(hasUpload && this.hasErasedLast)
    if (!this.hasErasedLast) return yield* this.upload()
    const draft: Draft = { base: this.led.head(), segments: [], proposal: null }
    const replacement = yield* this.eraser.step(this.nameFor('segment', draft))
    return (this.draft = replacement && { ...draft, replacement })
  }

  private isOpen({ base }: Draft): boolean {
    return this.led.head().version === base.version
  }

  /**
   * Returns the next range to upload: the part of the first sealed segment that is not uploaded yet, provided that all
   * of it is stable.
   */
  private nextRange(): OffsetRange | null {
    const { led, draft } = this
    if (led.mode !== 'copy' || led.isSuspect()) return null
    const from = Math.max(deletableEnd(led.head()), led.localStart(), draft?.segments.at(-1)?.endOffset ?? 0)
    const segments = led.segments()
    const below = segments[segmentAfter(segments, from)]?.baseOffset
    return below !== undefined && below <= led.stableEnd() ? { from, below } : null
  }

  private *upload(): Task<Draft> {
    const { led } = this
    const draft: Draft = { base: led.head(), segments: [], proposal: null }
    // A full store must not prevent the removal of expired segments. Saving the draft now means that if the upload
    // fails, the retry goes straight to writing a new manifest, which frees those segments.
    if (this.retention.isManifestBehind) this.draft = draft
    const untilUs = led.nowUs() + LINGER_US
    for (let range = this.nextRange(); range !== null; range = this.nextRange()) {
      const name = this.nameFor('segment', draft)
      const write = perform({ kind: 'writeSegment', partition: led.id, name, ...range })
      draft.segments.push(yield* this.sweeper.writing([name], write))
      this.draft = draft
      if (!this.isOpen(draft) || draft.segments.length >= GATHERED_SEGMENTS || led.nowUs() >= untilUs) break
    }
    return (this.draft = draft)
  }

  private *propose(draft: Draft): Task<NonNullable<Draft['proposal']>> {
    const names: string[] = []
    const newName = (kind: ObjectKind): string => {
      const name = this.nameFor(kind, draft)
      names.push(name)
      return name
    }
    try {
      return yield* this.sweeper.writing(names, this.writeManifest(draft, newName))
    } catch (error) {
      if (error instanceof IoError && error.code === 'EOTHER') yield* this.freeSpace()
      throw error
    }
  }

  /**
   * Frees space in a store that is too full to accept even a new manifest, by removing the segments below the committed
   * start offset. Clients can no longer read those segments. The current manifest still lists them, so a restore
   * reports them as missing until that manifest is replaced.
   */
  private *freeSpace(): Task {
    const { id } = this.led
    const head = this.led.head()
    const keptStart = Math.min(...[head, ...(this.led.keptHeads?.() ?? [])].map(({ startOffset }) => startOffset))
    const { pages, segments } = yield* committedManifest(id, head)
    for (const span of [...pages, ...segments]) {
      if (span.endOffset <= this.freedEnd || span.baseOffset >= keptStart) continue
      for (const { name, endOffset } of 'segments' in span ? yield* this.readableSegments(span) : [span]) {
        if (endOffset <= this.freedEnd || endOffset > keptStart) continue
        yield* perform({ kind: 'remove', key: objectKey(id, name) })
        this.freedEnd = endOffset
      }
    }
  }

  private *writeManifest(draft: Draft, newName: (kind: ObjectKind) => string): Task<NonNullable<Draft['proposal']>> {
    const { id: partition, leaderEpoch } = this.led
    const head = this.led.head()
    assert(head.version === draft.base.version, 'a manifest follows the tier head that its objects are named after')
    const startOffset = effectiveLogStart(head, this.led.localStart())
    const old = yield* committedManifest(partition, head)
    const edited = yield* this.replaceSegment(old, draft.replacement, () => newName('page'))
    const all = { startOffset, pages: edited.pages, segments: [...edited.segments, ...draft.segments] }
    const { pages, segments, dropped } = yield* this.rearrange(all, () => newName('page'))
    dropped.push(...edited.dropped)
    const { endOffset, lastEpoch } = draft.segments.at(-1) ?? head
    const version = head.version + 1
    const content = { ...partition, leaderEpoch, version, startOffset, endOffset, lastEpoch, pages, segments }
    const name = newName('manifest')
    yield* perform({ kind: 'writeManifest', partition, name, content })
    const next = { ...manifestExtent(content, name), version }
    return {
      commit: { topicId: partition.topicId, partition: partition.partition, leaderEpoch, startOffset, next },
      replaced: head.manifest === null ? dropped : [{ name: head.manifest }, ...dropped],
    }
  }

  /** Puts a rewritten segment in the place of its original, in the manifest or in a new version of its page. */
  private *replaceSegment(
    { pages, segments }: Pick<Manifest, 'pages' | 'segments'>,
    replacement: Replacement | undefined,
    newName: () => string,
  ): Task<Pick<Manifest, 'pages' | 'segments'> & { dropped: Garbage[] }> {
    if (replacement === undefined) return { pages, segments, dropped: [] }
    const { old, fresh } = replacement
    const swapped = (list: readonly RemoteSegment[]): RemoteSegment[] =>
      list.map((segment) => (segment.name === old.name ? fresh : segment))
    const at = pages.findIndex(({ endOffset }) => endOffset >= old.endOffset)
    const page = pages[at]
    if (page === undefined) return { pages, segments: swapped(segments), dropped: [{ name: old.name }] }
    const rewritten = yield* this.writePage(newName(), swapped(yield* committedPage(this.led.id, page)))
    return { pages: pages.with(at, rewritten), segments, dropped: [{ name: page.name }, { name: old.name }] }
  }

  /**
   * Builds the contents of the next manifest. Entries below the start offset are dropped, and the oldest segment
   * entries move into separate manifest pages.
   */
  private *rearrange(
    all: Pick<Manifest, 'startOffset' | 'pages' | 'segments'>,
    newName: () => string,
  ): Task<Pick<Manifest, 'pages' | 'segments'> & { dropped: Garbage[] }> {
    const dropped: Garbage[] = []
    const retained = <S extends RemoteSpan>(spans: readonly S[]): S[] => {
      for (const span of spans)
        if (span.endOffset <= all.startOffset) dropped.push({ name: span.name, withSegments: 'segments' in span })
      return spans.filter(({ endOffset }) => endOffset > all.startOffset)
    }
    const pages = retained(all.pages)
    const segments = retained(all.segments)
    this.checkOrder([...pages.slice(-1), ...segments])
    const [first] = pages
    if (first !== undefined && first.baseOffset < all.startOffset) {
      const listed = yield* this.readableSegments(first)
      const rest = retained(listed)
      if (rest.length < listed.length) {
        dropped.push({ name: first.name })
        pages[0] = yield* this.writePage(newName(), rest)
      }
    }
    while (segments.length > LIMITS.manifestSegments)
      pages.push(yield* this.writePage(newName(), segments.splice(0, LIMITS.manifestSegments)))
    return { pages, segments, dropped }
  }

  /**
   * Reads the segments of a manifest page, or returns none if the page is lost. A lost page must not block uploads, so
   * it stays in the manifest. The retention job reports the loss.
   */
  private *readableSegments(page: ManifestPage): Task<readonly RemoteSegment[]> {
    try {
      return yield* committedPage(this.led.id, page)
    } catch (error) {
      if (isLost(error)) return []
      throw error
    }
  }

  /** Checks that no spans overlap, because such a manifest could not be read back. */
  private checkOrder(spans: readonly RemoteSpan[]): void {
    const wrong = spans.find(({ baseOffset }, at) => baseOffset < (spans[at - 1]?.endOffset ?? 0))
    if (wrong === undefined) return
    const problem = `the local batch at offset ${wrong.baseOffset} overlaps the remote tier; elect another leader`
    throw new IoError('EOTHER', partitionPrefix(this.led.id), problem)
  }

  private *writePage(name: string, content: readonly RemoteSegment[]): Task<ManifestPage> {
    yield* perform({ kind: 'writePage', partition: this.led.id, name, content })
    return {
      name,
      baseOffset: (content[0] as RemoteSegment).baseOffset,
      endOffset: (content.at(-1) as RemoteSegment).endOffset,
      bytes: totalSpanBytes(content),
      maxTimestamp: Math.max(...content.map(({ maxTimestamp }) => maxTimestamp)),
      segments: content.length,
    }
  }

  /**
   * Finishes a draft after the tier head has moved past the draft's base version. At that point, the draft has either
   * been committed or can never be.
   */
  private resolve({ base, segments, replacement, proposal }: Draft): void {
    this.draft = null
    const head = this.led.head()
    if (proposal === null || proposal.commit.next?.manifest !== head.manifest) return this.sweeper.request()
    this.sweeper.replaced(head.version, proposal.replaced)
    if (replacement !== undefined) this.eraser.advance(replacement.fresh)
    const hole = { from: Math.max(base.endOffset, head.startOffset), below: segments[0]?.baseOffset ?? 0 }
    if (hole.from < hole.below) this.events.skipped(hole)
    this.events.published(segments)
  }

  private nameFor(kind: ObjectKind, { base }: Draft): string {
    return newObjectName(kind, { leaderEpoch: this.led.leaderEpoch, version: base.version + 1 }, this.led.random)
  }
}
