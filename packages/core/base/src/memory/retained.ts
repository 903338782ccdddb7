/** The memory that a component currently retains, and its limit. */
export interface Retained {
  /** The retained views. Each one keeps its whole underlying buffer in memory. */
  readonly views: readonly Uint8Array[]
  readonly limitBytes: number
  /** How many buffers the component may keep beyond its limit, because a single item can exceed the limit. */
  readonly spareBuffers: number
}

/**
 * Called for each new component that retains memory. The watcher may keep the `retained` function, and call it between
 * any two events to measure the component.
 */
export type RetainedWatcher = (part: string, retained: () => Retained) => void

let watcher: RetainedWatcher | null = null

/**
 * Registers a component that retains memory. Call it once, on creation. It has no effect unless the simulator or a test
 * is watching.
 */
export function trackRetained(part: string, retained: () => Retained): void {
  watcher?.(part, retained)
}

/**
 * Calls `next` for every component that registers with `trackRetained`, until the returned object is disposed. This is
 * meant only for the simulator and tests.
 */
export function watchRetained(next: RetainedWatcher): Disposable {
  const before = watcher
  watcher = next
  return { [Symbol.dispose]: () => void (watcher = before) }
}
