import { createRequire, syncBuiltinESMExports } from 'node:module'
import { type CallSiteObject, getCallSites } from 'node:util'
import { promiseHooks } from 'node:v8'

const require = createRequire(import.meta.url)

/** The property of `process` that holds the guard. The guard is a singleton, because it replaces global functions. */
const GUARD_PROPERTY = 'millraceSimulationGuard'

/** A global function that the guard has replaced. */
interface Replaced {
  readonly owner: object
  readonly name: string
  readonly before: PropertyDescriptor | undefined
}

type AnyFunction = (...parameters: unknown[]) => unknown

/** Lists the functions for real time, randomness and I/O, as [message prefix, owner object, function names]. */
function forbiddenGlobals(): [string, object, readonly string[]][] {
  const crypto = require('node:crypto') as object
  const timers = require('node:timers') as object
  const sources = ['randomBytes', 'randomFill', 'randomFillSync', 'randomInt', 'randomUUID']
  const waits = ['setTimeout', 'setInterval', 'setImmediate']
  return [
    ['', globalThis, [...waits, 'queueMicrotask', 'fetch']],
    ['timers.', timers, waits],
    ['process.', process, ['nextTick', 'hrtime', 'uptime']],
    ['performance.', performance, ['now']],
    ['Math.', Math, ['random']],
    ['crypto.', globalThis.crypto, ['getRandomValues', 'randomUUID']],
    ['crypto.', crypto, sources],
  ]
}

/** Installs the guard for the duration of `run`. Nested calls reuse the guard that is already installed. */
export async function withGuard<T>(run: (guard: Guard) => Promise<T>): Promise<T> {
  const installed = (process as unknown as Record<string, Guard | undefined>)[GUARD_PROPERTY]
  if (installed !== undefined) return run(installed)
  const guard = new Guard()
  try {
    guard.install()
    return await run(guard)
  } finally {
    guard.remove()
  }
}

/**
 * Makes real time, randomness and I/O throw in simulated code. Also counts promises, so that `drive` drains microtasks
 * only when needed.
 */
export class Guard {
  /** True while simulated code runs. */
  armed = false
  /** Increases with every promise that is created or settled. */
  promises = 0
  /** The first error thrown for a forbidden call. It is saved here because the simulated code may swallow it. */
  caught: Error | null = null
  driving = false
  private readonly replaced: Replaced[] = []
  private readonly nextTick = process.nextTick.bind(process)
  private readonly immediate = globalThis.setImmediate
  private unhook: Function | null = null

  install(): void {
    this.replace(process, GUARD_PROPERTY, this)
    for (const [prefix, owner, names] of forbiddenGlobals())
      for (const name of names) this.forbid(owner, name, prefix + name)
    this.replaceDate()
    syncBuiltinESMExports()
    const count = (): void => void this.promises++
    this.unhook = promiseHooks.createHook({ init: count, settled: count })
  }

  remove(): void {
    this.armed = false
    for (const { owner, name, before } of this.replaced.splice(0).reverse()) {
      if (before === undefined) delete (owner as Record<string, unknown>)[name]
      else Object.defineProperty(owner, name, before)
    }
    syncBuiltinESMExports()
    this.unhook?.()
    this.unhook = null
  }

  /** Resolves when no microtask is left, before the event loop continues. */
  microtasks(): Promise<void> {
    return new Promise((resolve) => this.nextTick(resolve))
  }

  /** Lets the event loop of the real process run once. */
  yieldToEventLoop(): Promise<void> {
    return new Promise((resolve) => void this.immediate(resolve))
  }

  private forbid(owner: object, name: string, label: string): void {
    const held = (owner as Record<string, unknown>)[name] as AnyFunction
    const { check } = this
    this.replace(owner, name, function (this: unknown, ...parameters: unknown[]) {
      check(label)
      return Reflect.apply(held, this, parameters)
    })
  }

  /**
   * Replaces a global, and ignores later assignments to it, because test runners reinstall their own `process.nextTick`
   * mid-run.
   */
  private replace(owner: object, name: string, value: unknown): void {
    this.replaced.push({ owner, name, before: Object.getOwnPropertyDescriptor(owner, name) })
    Object.defineProperty(owner, name, { get: () => value, set: () => {}, configurable: true, enumerable: true })
  }

  /** Replaces `Date`, so that `new Date()` throws in simulated code but `new Date(ms)` still works. */
  private replaceDate(): void {
    const { check } = this
    const real = Date
    const GuardedDate = function (...parameters: unknown[]): unknown {
      if (parameters.length === 0 || new.target === undefined) check('Date')
      return new.target === undefined ? real() : Reflect.construct(real, parameters, new.target)
    }
    const now = (): number => {
      check('Date.now')
      return real.now()
    }
    Object.assign(GuardedDate, { now, parse: real.parse, UTC: real.UTC })
    GuardedDate.prototype = real.prototype
    this.replace(globalThis, 'Date', GuardedDate)
  }

  /**
   * Throws if simulated code has called a forbidden function. Calls from Node's internals are exempt, because Node's
   * synchronous codecs call `nextTick` after bad input.
   */
  private readonly check = (what: string): void => {
    if (!this.armed) return
    // Skip two frames (this function and the replaced function) to find the caller. `Error.stack` is unusable, because
    // test runners rewrite it.
    const caller = getCallSites(3)[2]
    if (caller?.scriptName.startsWith('node:')) return
    const error = new Error(`${what} was called while a simulation ran, ${formatCallSite(caller)}`)
    this.caught ??= error
    throw error
  }
}

function formatCallSite(caller: CallSiteObject | undefined): string {
  if (caller === undefined) return 'at somewhere'
  const { functionName, scriptName, lineNumber, columnNumber } = caller
  return `at ${functionName} (${scriptName}:${lineNumber}:${columnNumber})`
}
