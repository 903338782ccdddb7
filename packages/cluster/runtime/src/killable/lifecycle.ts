import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import type { Done } from '@millrace/base'

// Capture the real clock at load time, because a test runner's fake clocks would stop the nodes.
const steadyNow = performance.now.bind(performance)

/** Thrown when a node exits on its own, to unwind its stack up to the outermost callback. */
export class ProcessExit extends Error {
  override readonly name = 'ProcessExit'
}

function runUntilExit(callback: () => void): void {
  try {
    callback()
  } catch (error) {
    if (!(error instanceof ProcessExit)) throw error
  }
}

/**
 * The lifecycle of a node's process. It gates every external callback: none runs while the process is paused, or after
 * it has exited.
 */
export class Lifecycle {
  private alive = true
  private paused = false
  /** Callbacks queued while the process was paused, or while the queue was draining. */
  private held: (() => void)[] = []
  private readonly last: (() => void)[] = []

  get hasExited(): boolean {
    return !this.alive
  }

  /** Whether new callbacks must be queued instead of run. */
  get holds(): boolean {
    return this.alive && (this.paused || this.held.length > 0)
  }

  atEnd(run: () => void): void {
    if (this.alive) this.last.push(run)
    else run()
  }

  end(): void {
    this.alive = false
    for (const run of this.last.splice(0)) run()
    for (const run of this.held.splice(0)) run()
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    if (!this.paused) return
    this.paused = false
    setImmediate(this.catchUp)
  }

  /**
   * Runs `callback` now, or when the process resumes. The callback runs even if the process has exited, so it must
   * check `hasExited`.
   */
  enter(callback: () => void): void {
    if (this.holds) this.held.push(callback)
    else runUntilExit(callback)
  }

  /** Wraps a callback so that it does nothing once the process has exited. */
  run(callback: () => void): () => void {
    const unlessExited = (): void => {
      if (this.alive) callback()
    }
    return () => this.enter(unlessExited)
  }

  private readonly catchUp = (): void => {
    let at = 0
    try {
      while (!this.paused && this.alive && at < this.held.length) runUntilExit(this.held[at++] as () => void)
    } finally {
      this.held.splice(0, at)
      if (!this.paused && this.held.length > 0) setImmediate(this.catchUp)
    }
  }
}

/** Delivers events of one kind, such as network events, to a process in order and with optional latency. */
export class LatencyPath {
  private delayMs = 0
  private inFlight: { readonly dueMs: number; readonly run: () => void }[] = []
  private timer: NodeJS.Timeout | undefined

  get isFree(): boolean {
    return this.delayMs === 0 && this.inFlight.length === 0
  }

  /** Sets the latency. Events already in flight arrive at most `delayMs` from now. */
  slow(delayMs: number): void {
    this.delayMs = delayMs
    const latestMs = steadyNow() + delayMs
    this.inFlight = this.inFlight.map(({ dueMs, run }) => ({ dueMs: Math.min(dueMs, latestMs), run }))
    this.startTimer()
  }

  pass(run: () => void): void {
    if (this.isFree) return run()
    const dueMs = Math.max(steadyNow() + this.delayMs, this.inFlight.at(-1)?.dueMs ?? 0)
    this.inFlight.push({ dueMs, run })
    if (this.inFlight.length === 1) this.startTimer()
  }

  private startTimer(): void {
    clearTimeout(this.timer)
    const next = this.inFlight[0]
    if (next !== undefined)
      this.timer = setTimeout(this.arrive, Math.max(1, Math.ceil(next.dueMs - steadyNow()))).unref()
  }

  private readonly arrive = (): void => {
    const now = steadyNow()
    const late = this.inFlight.findIndex(({ dueMs }) => dueMs > now)
    const due = this.inFlight.slice(0, late === -1 ? undefined : late)
    try {
      for (const { run } of due) run()
    } finally {
      this.inFlight.splice(0, due.length)
      this.startTimer()
    }
  }
}

/**
 * The gate through which external callbacks enter a simulated process. Each callback is first delayed by a
 * {@link LatencyPath}.
 */
export class CallbackGate {
  private readonly path: LatencyPath
  private readonly lifecycle: Lifecycle

  constructor(path: LatencyPath, lifecycle: Lifecycle) {
    this.path = path
    this.lifecycle = lifecycle
  }

  /** Whether callbacks run at once. */
  get isOpen(): boolean {
    return this.path.isFree && !this.lifecycle.holds
  }

  enter(callback: () => void): void {
    this.path.pass(() => this.lifecycle.enter(callback))
  }

  run(callback: () => void): () => void {
    const run = this.lifecycle.run(callback)
    return () => this.path.pass(run)
  }

  done<T>(callback: Done<T>): Done<T> {
    return (error, value) => this.run(() => callback(error, value))()
  }
}
