import type { SinkRecord } from '@millrace/connect'
import type { ParsedRecord } from './key-changes.ts'
import { digestOf, GENERATION_LENGTH, HASH_LENGTH, hasDigest, isUpTo, type RecentChanges } from './recent-changes.ts'
import { isBefore, type LogPosition } from './source-position.ts'

/** The number of pages of a partition. A further page overwrites the oldest. */
export const MAX_PAGES = 1_000
/** A page ends at this length, or with its transaction. */
const PAGE_LENGTH = 8 * GENERATION_LENGTH

/** Resolves with one of the first `count` stored pages that contains the text, or with null. */
export type PageSearch = (text: string, count: number) => Promise<string | null>

/** The digests of a partition's changes, during one transaction. */
export class ChangeHistory {
  /** The pages that the transaction must write, by their number. */
  readonly newPages = new Map<number, string>()
  private readonly search: PageSearch
  private readonly storedPages: number
  private state: RecentChanges
  private newer: string
  /** The page that was found last. Changes are repeated in order, so it usually has the next one too. */
  private found = ''

  constructor(recent: RecentChanges, search: PageSearch) {
    this.state = recent
    this.newer = recent.newer
    this.search = search
    this.storedPages = Math.min(recent.pages ?? 0, MAX_PAGES)
  }

  /** The digests for the checkpoint. */
  get recent(): RecentChanges {
    return { ...this.state, newer: this.newer }
  }

  /** Whether the digest of a change may have been overwritten, so that its absence proves nothing. */
  mayHaveExpired(position: LogPosition): boolean {
    return isUpTo(position, this.state.expired) && !this.isRecent(position)
  }

  /** Adds a change. `reached` is its position with the highest time of any change so far. */
  add({ record, left }: ParsedRecord, position: LogPosition, reached: LogPosition): void {
    this.newer += digestOf(record, position) + (left === undefined ? '' : digestOf(left, position))
    if (this.newer.length < GENERATION_LENGTH) return
    const { older, olderEnd, expiresNext, pages: before = 0 } = this.state
    const pages = this.archive(older)
    this.state = { ...this.state, since: olderEnd, older: this.newer, olderEnd: position, newer: '', pages }
    if (pages > before && before > 0 && before % (MAX_PAGES / 2) === 0)
      this.state = { ...this.state, expired: expiresNext, expiresNext: reached }
    this.newer = ''
  }

  /** Whether the sink has received this change before. */
  async has(record: SinkRecord, position: LogPosition): Promise<boolean> {
    if (!this.mayHaveExpired(position) && isUpTo(position, this.state.unlisted)) return true
    const digest = digestOf(record, position)
    const loaded = [this.found, this.newer, this.state.older, ...this.newPages.values()]
    if (loaded.some((digests) => hasDigest(digests, digest))) return true
    const { search, storedPages: count } = this
    if (count === 0 || this.isRecent(position)) return false
    this.found = (await search(digest, count)) ?? (await search(digest.slice(0, HASH_LENGTH), count)) ?? ''
    return hasDigest(this.found, digest)
  }

  private isRecent(position: LogPosition): boolean {
    return isBefore(this.state.since, position)
  }

  /** Adds digests to a page, and returns the number of pages written so far. */
  private archive(digests: string): number {
    const { pages = 0 } = this.state
    if (digests === '') return pages
    const open = this.newPages.get((pages - 1) % MAX_PAGES)
    const isNew = open === undefined || open.length >= PAGE_LENGTH
    const count = isNew ? pages + 1 : pages
    this.newPages.set((count - 1) % MAX_PAGES, isNew ? digests : open + digests)
    return count
  }
}
