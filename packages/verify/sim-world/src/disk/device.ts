import type { DiskSpeed, Schedule } from '../interfaces.ts'
import { type FileContent, type Page, PAGE_BYTES, type PendingSync } from './file-content.ts'

const MAX_FILE_PAGES = 2 ** 24

/**
 * Models the FIFO queue and page cache of a disk with limited bandwidth and IOPS. Methods that queue a request return
 * its latency in microseconds.
 */
export class Device {
  private readonly schedule: Schedule
  private readonly speed: DiskSpeed
  /** The clean pages in the page cache, the least recently used one first. */
  private readonly cached = new Set<number>()
  /** The pages that a sync has already queued. An overlapping sync waits for them instead of writing them again. */
  private readonly sent = new WeakSet<Page>()
  private idleAtUs = 0

  constructor(schedule: Schedule, speed: DiskSpeed) {
    this.schedule = schedule
    this.speed = speed
  }

  request(bytes: number): number {
    const { nowUs } = this.schedule
    const { bytesPerSecond, iops } = this.speed
    this.idleAtUs = Math.max(this.idleAtUs, nowUs) + Math.ceil(Math.max((1e6 * bytes) / bytesPerSecond, 1e6 / iops))
    return this.idleAtUs - nowUs + this.speed.latencyUs
  }

  /** Fetches the pages that are neither cached nor dirty. */
  read(content: FileContent, at: number, bytes: number): number {
    const end = Math.min(at + bytes, content.size)
    let missing = 0
    for (let index = Math.floor(at / PAGE_BYTES); index * PAGE_BYTES < end; index++)
      if (!content.isDirty(index) && !this.touch(content, index)) missing++
    this.evict()
    return missing === 0 ? 0 : this.request(missing * PAGE_BYTES)
  }

  /** Queues the write of all dirty pages of a file. */
  sync(content: FileContent, { indexes, pages }: PendingSync): number {
    const unsent = pages.filter((page) => !this.sent.has(page))
    for (const page of unsent) this.sent.add(page)
    for (const index of indexes) this.touch(content, index)
    this.evict()
    return this.request(unsent.length * PAGE_BYTES)
  }

  /** Drops the whole pages between two positions from the cache. */
  dropPages(content: FileContent, from: number, to: number): void {
    for (let index = Math.ceil(from / PAGE_BYTES); (index + 1) * PAGE_BYTES <= to; index++)
      this.cached.delete(content.id * MAX_FILE_PAGES + index)
  }

  dropCache(): void {
    this.cached.clear()
  }

  /** Makes a page the most recently used one, and returns whether it was cached. */
  private touch(content: FileContent, index: number): boolean {
    const key = content.id * MAX_FILE_PAGES + index
    const wasCached = this.cached.delete(key)
    this.cached.add(key)
    return wasCached
  }

  private evict(): void {
    for (const key of this.cached) {
      if (this.cached.size * PAGE_BYTES <= this.speed.cacheBytes) return
      this.cached.delete(key)
    }
  }
}
