import type { Random } from '@millrace/base'

/** The size of a page in the page cache. */
export const PAGE_BYTES = 4096
/** A disk writes at least this many bytes atomically. */
const SMALLEST_SECTOR = 512

/**
 * A copy-on-write page of a file, shared by the cache, the disk and pending syncs. Sharing keeps the cost of a sync
 * proportional to the dirty pages.
 */
export class Page {
  readonly bytes: Uint8Array
  /** Increases each time the page's content changes. */
  readonly version: number
  shared = false
  /** A bit mask of the page's corrupt 512-byte sectors. */
  corrupt: number

  constructor(bytes: Uint8Array, version: number, corrupt = 0) {
    this.bytes = bytes
    this.version = version
    this.corrupt = corrupt
  }
}

/** Returns a bit mask of the sectors that lie entirely within the byte range [from, to) of a page. */
function wholeSectors(from: number, to: number): number {
  const first = Math.ceil(from / SMALLEST_SECTOR)
  const end = Math.floor(to / SMALLEST_SECTOR)
  return end <= first ? 0 : ((1 << end) - 1) & ~((1 << first) - 1)
}

/** Returns a bit mask of the sectors that overlap the byte range [from, to) of a page. */
function touchedSectors(from: number, to: number): number {
  return ((1 << Math.ceil(to / SMALLEST_SECTOR)) - 1) & ~((1 << Math.floor(from / SMALLEST_SECTOR)) - 1)
}

/**
 * A sync in progress. It covers the pages that were dirty when the sync was called, with their content at that time.
 */
export interface PendingSync {
  readonly order: number
  /** The highest page version when the sync was called. */
  readonly version: number
  readonly size: number
  readonly indexes: readonly number[]
  readonly pages: readonly Page[]
  /** The smallest size that the file has had since the sync was called. */
  lowest: number
}

/** What a power cut does to unsynced data. */
export interface PowerCutOptions {
  readonly sectorBytes: number
  readonly survivesPercent: number
  readonly garbagePercent: number
}

type Image = (Page | undefined)[]

/** The initial content of a page. All new pages share this buffer until they are first written. */
const ZEROS = new Uint8Array(PAGE_BYTES)

/**
 * A file's content as processes see it (`cached`), and as it is on disk (`durable`).
 *
 * The two differ in dirty pages, and where a failed write or bit rot has damaged a page on disk. Such a page counts as
 * clean, so no sync repairs it. The cached copy hides the damage from reads until a power cut.
 */
export class FileContent {
  /** An ID that survives renames. It stands for the file in the run's digest, the hash of all simulated events. */
  readonly id: number
  size = 0
  modifiedMs = 0
  /** False once the file is unlinked. It then takes no space, but open handles can still read it. */
  named = true
  /** Whether every read fails, as with a bad sector. */
  isUnreadable = false
  /** Whether another program has written the file. */
  isForeign = false
  private cached: Image = []
  private durable: Image = []
  private durableSize = 0
  /**
   * The smallest size that the file has had since the last sync. Synced bytes below this position have not been
   * affected by any truncation.
   */
  private lowest = 0
  private readonly dirty = new Set<number>()
  private captures: PendingSync[] = []
  private captured = 0
  /** The sequence numbers of the last successful sync, and of the last call that made the size durable. */
  private promoted = 0
  private sized = 0
  private versions = 0

  constructor(id: number) {
    this.id = id
  }

  get durableBytes(): number {
    return this.durableSize
  }

  isDirty(pageIndex: number): boolean {
    return this.dirty.has(pageIndex)
  }

  write(at: number, bytes: Uint8Array): void {
    if (at > this.size) this.resize(at)
    let from = 0
    while (from < bytes.length) {
      const position = at + from
      const inPage = position % PAGE_BYTES
      const count = Math.min(bytes.length - from, PAGE_BYTES - inPage)
      const piece = count === bytes.length ? bytes : bytes.subarray(from, from + count)
      const page = this.writablePage((position - inPage) / PAGE_BYTES)
      page.bytes.set(piece, inPage)
      page.corrupt &= ~wholeSectors(inPage, inPage + count)
      from += count
    }
    if (at + bytes.length > this.size) this.size = at + bytes.length
  }

  /** Truncates the file, or extends it with zeros. */
  resize(size: number): void {
    const pages = Math.ceil(size / PAGE_BYTES)
    if (size < this.size) {
      for (let index = pages; index < this.cached.length; index++) this.dirty.delete(index)
      this.cached.length = Math.min(this.cached.length, pages)
      const inPage = size % PAGE_BYTES
      if (inPage > 0 && this.cached[pages - 1] !== undefined) this.clearBehind(pages - 1, inPage)
      this.lowest = Math.min(this.lowest, size)
      for (const capture of this.captures) capture.lowest = Math.min(capture.lowest, size)
    }
    while (this.cached.length < pages) this.dirty.add(this.cached.push(this.zeroPage()) - 1)
    this.size = size
  }

  /** Reads into `into` from offset `at`, and returns the number of bytes. */
  read(at: number, into: Uint8Array): number {
    return readImage(this.cached, Math.min(this.size, at + into.length), at, into)
  }

  /** Copies the file as processes see it. The copy is durable. */
  clone(id: number): FileContent {
    const copy = new FileContent(id)
    for (const page of this.cached) if (page !== undefined) page.shared = true
    copy.cached = [...this.cached]
    copy.durable = [...this.cached]
    copy.size = copy.durableSize = copy.lowest = this.size
    copy.versions = this.versions
    copy.modifiedMs = this.modifiedMs
    copy.isForeign = this.isForeign
    return copy
  }

  readDurable(at: number, into: Uint8Array): number {
    return readImage(this.durable, Math.min(this.durableSize, at + into.length), at, into)
  }

  capture(): PendingSync {
    const indexes = [...this.dirty]
    const pages = indexes.map((index) => {
      const page = this.cached[index] as Page
      page.shared = true
      return page
    })
    const { size, versions: version } = this
    const capture = { order: ++this.captured, version, size, indexes, pages, lowest: size }
    this.captures.push(capture)
    return capture
  }

  /** Completes a successful sync, making its pages durable. */
  completeSync(capture: PendingSync): void {
    this.cancelSync(capture)
    // Nothing to do if a later sync has already completed, because it covered the same data.
    if (capture.order < this.promoted) return
    this.promoted = capture.order
    if (capture.order >= this.sized) {
      this.persistSize(capture)
      this.lowest = capture.lowest
    }
    capture.indexes.forEach((index, at) => this.persistPage(index, capture.pages[at] as Page))
  }

  /** Fails a sync. As on Linux, its pages are marked clean, although a random subset was not written. */
  failSync(capture: PendingSync, random: Random, survivesPercent: number): void {
    this.cancelSync(capture)
    const stale = capture.order < this.promoted
    capture.indexes.forEach((index, at) => {
      const page = capture.pages[at] as Page
      if (!stale && random.below(100) < survivesPercent) this.persistPage(index, page)
      else if (this.cached[index] === page) this.dirty.delete(index)
    })
  }

  /** Cancels a sync, leaving its pages dirty. */
  cancelSync(capture: PendingSync): void {
    this.captures = this.captures.filter((other) => other !== capture)
  }

  /** Writes durably, as with O_DSYNC. */
  writeThrough(at: number, bytes: Uint8Array): void {
    this.write(at, bytes)
    this.persistSize({ size: this.size, order: ++this.captured, version: this.versions })
    const last = Math.ceil((at + bytes.length) / PAGE_BYTES)
    for (let index = Math.floor(at / PAGE_BYTES); index < last; index++) {
      const page = this.cached[index] as Page
      page.shared = true
      this.persistPage(index, page)
    }
    this.lowest = this.size
  }

  /** Simulates the kernel writing back one random dirty page without a sync. */
  writeBackOne(random: Random): void {
    if (this.dirty.size === 0) return
    let skip = random.below(this.dirty.size)
    for (const index of this.dirty) {
      if (skip-- > 0) continue
      const page = this.cached[index] as Page
      page.shared = true
      return this.persistPage(index, page)
    }
  }

  /** Loses a random subset of the unsynced sectors. An unsynced change of the file size may be lost too. */
  powerCut(random: Random, options: PowerCutOptions): void {
    const size = this.sizeAfterCut(random, options)
    for (const index of [...this.dirty].sort((a, b) => a - b)) this.tearPage(index, random, options)
    this.captures = []
    this.truncateDurable(size)
    const pages = Math.ceil(size / PAGE_BYTES)
    for (let index = 0; index < pages; index++) {
      const page = this.durable[index]
      if (page === undefined) this.durable[index] = this.zeroPage()
      else page.shared = true
    }
    this.durableSize = this.size = this.lowest = size
    this.cached = [...this.durable]
    this.dirty.clear()
  }

  /**
   * Simulates bit rot within one page on disk. If `seen` is true, reads return the damaged data at once, as if the page
   * had been evicted from the cache.
   */
  corrupt({ at, bytes }: { at: number; bytes: number }, change: (bytes: Uint8Array) => void, seen: boolean): void {
    const inPage = at % PAGE_BYTES
    const index = (at - inPage) / PAGE_BYTES
    const old = this.durable[index]
    const corrupt = (old?.corrupt ?? 0) | touchedSectors(inPage, inPage + bytes)
    // Give the damaged page the old page's version, so that a sync in progress still overwrites it with newer content.
    const page = new Page(
      old === undefined ? new Uint8Array(PAGE_BYTES) : old.bytes.slice(),
      old?.version ?? 0,
      corrupt,
    )
    change(page.bytes.subarray(inPage, inPage + bytes))
    page.shared = true
    if (seen && this.cached[index] === old && index * PAGE_BYTES < this.size) this.cached[index] = page
    this.durable[index] = page
  }

  /** Whether the sector at `at` is damaged on disk or in the cache. Writes to other sectors do not repair it. */
  isCorrupt(at: number): boolean {
    const inPage = at % PAGE_BYTES
    const index = (at - inPage) / PAGE_BYTES
    const corrupt = (this.durable[index]?.corrupt ?? 0) | (this.cached[index]?.corrupt ?? 0)
    return (corrupt & touchedSectors(inPage, inPage + 1)) !== 0
  }

  private clearBehind(index: number, inPage: number): void {
    const page = this.writablePage(index)
    page.bytes.fill(0, inPage)
    page.corrupt &= ~wholeSectors(inPage, PAGE_BYTES)
  }

  private persistPage(index: number, page: Page): void {
    if (page.version < (this.durable[index]?.version ?? 0)) return
    while (this.durable.length < index) this.durable.push(undefined)
    this.durable[index] = page
    if (this.cached[index] === page) this.dirty.delete(index)
  }

  /**
   * Makes the file size durable, and drops the on-disk pages beyond that size. Pages written after the sync began are
   * kept.
   */
  private persistSize({ size, order, version }: Pick<PendingSync, 'size' | 'order' | 'version'>): void {
    this.sized = order
    this.durableSize = size
    const pages = Math.ceil(size / PAGE_BYTES)
    for (let index = pages; index < this.durable.length; index++)
      if ((this.durable[index]?.version ?? 0) <= version) this.durable[index] = undefined
    while (this.durable.length > pages && this.durable.at(-1) === undefined) this.durable.pop()
  }

  private truncateDurable(size: number): void {
    this.durable.length = Math.min(this.durable.length, Math.ceil(size / PAGE_BYTES))
    const inPage = size % PAGE_BYTES
    const last = Math.floor(size / PAGE_BYTES)
    const page = inPage === 0 ? undefined : this.durable[last]
    if (page?.bytes.subarray(inPage).some((byte) => byte !== 0) !== true) return
    const corrupt = page.corrupt & ~wholeSectors(inPage, PAGE_BYTES)
    this.durable[last] = new Page(page.bytes.slice().fill(0, inPage), ++this.versions, corrupt)
  }

  private sizeAfterCut(random: Random, options: PowerCutOptions): number {
    if (this.size === this.durableSize && this.lowest === this.size) return this.size
    if (random.below(100) >= options.survivesPercent) return this.durableSize
    if (random.below(2) === 0) return this.size
    const low = Math.min(this.lowest, this.durableSize)
    return low + random.below(this.size - low + 1)
  }

  /**
   * Simulates a torn write of a page. Each sector ends up with a randomly chosen version: its old content on disk, its
   * current cached content, or the content captured by a pending sync.
   */
  private tearPage(index: number, random: Random, options: PowerCutOptions): void {
    const old = this.durable[index]
    const bytes = old === undefined ? new Uint8Array(PAGE_BYTES) : old.bytes.slice()
    const versions = [this.cached[index] as Page, ...this.capturedVersions(index)]
    let corrupt = old?.corrupt ?? 0
    for (let at = 0; at < PAGE_BYTES; at += options.sectorBytes) {
      if (random.below(100) < options.survivesPercent) {
        const page = (versions.length === 1 ? versions[0] : versions[random.below(versions.length)]) as Page
        bytes.set(page.bytes.subarray(at, at + options.sectorBytes), at)
        const sectors = wholeSectors(at, at + options.sectorBytes)
        corrupt = (corrupt & ~sectors) | (page.corrupt & sectors)
      } else if (random.below(100) < options.garbagePercent) {
        this.corruptNewSector(index * PAGE_BYTES, bytes.subarray(at, at + options.sectorBytes), at, random)
      }
    }
    while (this.durable.length < index) this.durable.push(undefined)
    this.durable[index] = new Page(bytes, ++this.versions, corrupt)
  }

  /**
   * Fills the part of a sector beyond the synced size with garbage, like the stale content of a newly allocated block.
   */
  private corruptNewSector(pageAt: number, sector: Uint8Array, inPage: number, random: Random): void {
    const from = Math.max(0, this.durableSize - pageAt - inPage)
    if (from < sector.length) random.fill(sector.subarray(from))
  }

  private capturedVersions(index: number): Page[] {
    const versions: Page[] = []
    for (const { indexes, pages } of this.captures) {
      const at = indexes.indexOf(index)
      if (at >= 0) versions.push(pages[at] as Page)
    }
    return versions
  }

  private writablePage(index: number): Page {
    const page = this.cached[index]
    this.dirty.add(index)
    if (page !== undefined && !page.shared) return page
    const bytes = page === undefined ? new Uint8Array(PAGE_BYTES) : page.bytes.slice()
    const own = new Page(bytes, ++this.versions, page?.corrupt ?? 0)
    this.cached[index] = own
    return own
  }

  private zeroPage(): Page {
    const page = new Page(ZEROS, ++this.versions)
    page.shared = true
    return page
  }
}

function readImage(image: Image, end: number, at: number, into: Uint8Array): number {
  let position = at
  while (position < end) {
    const inPage = position % PAGE_BYTES
    const count = Math.min(end - position, PAGE_BYTES - inPage)
    const page = image[(position - inPage) / PAGE_BYTES]
    if (page === undefined) into.fill(0, position - at, position - at + count)
    else into.set(page.bytes.subarray(inPage, inPage + count), position - at)
    position += count
  }
  return Math.max(0, end - at)
}
