/** An allocator for read results. The caller must not reuse its memory until the read completes. */
export interface ReadMemory {
  /** Returns `bytes` bytes that nothing else uses. */
  take(bytes: number): Uint8Array
  /**
   * If this method exists, a read asks before it takes memory for a batch that exceeds its size limit. `done` may be
   * called at once. A read that is not admitted returns no batches.
   */
  admit?(bytes: number, done: (isAdmitted: boolean) => void): void
  /**
   * If this method exists, a read may return tail cache memory instead of a copy. Do not modify that memory, and call
   * `release` once when done with it.
   */
  addBorrow?(release: () => void): void
}
