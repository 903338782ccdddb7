/** What a part of a node keeps in memory at one moment, and how much it may keep. */
export interface Retained {
  /** Each view keeps its whole buffer in memory. */
  readonly views: readonly Uint8Array[]
  readonly limitBytes: number
  /** How many buffers it may keep beyond the limit, because one item can be larger than that. */
  readonly spareBuffers: number
}

/** Is notified of each new component, and can query it at any time between two events. */
export type RetainedWatcher = (part: string, retained: () => Retained) => void

let watcher: RetainedWatcher | null = null

/** A part that keeps bytes calls this once, when it is created. It does nothing unless the simulator or a test watches. */
export function trackRetained(part: string, retained: () => Retained): void {
  watcher?.(part, retained)
}

/** Watches all parts that the process creates until the result is disposed. Only for the simulator and tests. */
export function watchRetained(next: RetainedWatcher): Disposable {
  const before = watcher
  watcher = next
  return { [Symbol.dispose]: () => void (watcher = before) }
}
