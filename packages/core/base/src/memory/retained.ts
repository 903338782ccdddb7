/** The memory that a component currently retains, and its limit. */
export interface Retained {
  /** The retained views. Each one keeps its whole underlying buffer in memory. */
  readonly views: readonly Uint8Array[]
  readonly limitBytes: number
  /** How many buffers the component may keep beyond its limit, because a single item can exceed the limit. */
  readonly spareBuffers: number
}

/** A callback for each new component. It may call `retained` at any time between two events. */
export type RetainedWatcher = (part: string, retained: () => Retained) => void

let watcher: RetainedWatcher | null = null

/**
 * Registers a component that retains memory. Call it once, on creation. It has no effect unless the simulator or a test
 * is watching.
 */
export function trackRetained(part: string, retained: () => Retained): void {
  watcher?.(part, retained)
}

/** Watches all components that the process creates until the result is disposed. Only for the simulator and tests. */
export function watchRetained(next: RetainedWatcher): Disposable {
  const before = watcher
  watcher = next
  return { [Symbol.dispose]: () => void (watcher = before) }
}
