import type { Disk, World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'

/**
 * Capturing the stack is expensive, so only one in this many clock and timer calls is sampled. A prime avoids missing
 * periodic calls.
 */
const CALLS_PER_CHECK = 17
const FRAMES_SHOWN = 12

/**
 * Simulates a small stack: calls `fail` if the node opens a file or uses its clock or timers more than `maxFrames`
 * calls deep. Code that recurses once per list item then fails with dozens of items, whereas a real stack overflow
 * would take thousands.
 *
 * Lowering the real stack limit would not give reproducible results, because frame sizes depend on the JIT compiler.
 */
export function withSmallStack(world: World, maxFrames: number, fail: (violation: Violation) => void): World {
  const { clock, timers, disk } = world
  const check = (): void => {
    const frames = callSites()
    if (frames.length <= maxFrames) return
    // Ignore Node's own frames and async callers, which differ between processes.
    const own = frames.filter((frame) => !frame.isAsync() && frame.getFileName()?.startsWith('node:') !== true)
    if (own.length > maxFrames) fail(overflow(own))
  }
  let calls = 0
  const looked = <T>(result: T): T => {
    if (++calls % CALLS_PER_CHECK === 0) check()
    return result
  }
  return {
    ...world,
    disk: beforeOpen(disk, check),
    clock: { monotonicUs: () => looked(clock.monotonicUs()), wallMs: () => looked(clock.wallMs()) },
    timers: {
      after: (delayUs, run) => looked(timers.after(delayUs, run)),
      endOfTurn: (run) => looked(timers.endOfTurn(run)),
    },
  }
}

function beforeOpen(disk: Disk, check: () => void): Disk {
  const open: Disk['open'] = (path, how, done) => {
    check()
    disk.open(path, how, done)
  }
  return new Proxy(disk, {
    get(_, key) {
      const member: unknown = key === 'open' ? open : Reflect.get(disk, key)
      return typeof member === 'function' ? member.bind(disk) : member
    },
  })
}

function callSites(): readonly NodeJS.CallSite[] {
  // oxlint-disable-next-line typescript/unbound-method -- it is only put back.
  const { stackTraceLimit, prepareStackTrace } = Error
  const holder: { stack?: readonly NodeJS.CallSite[] } = {}
  Error.stackTraceLimit = Infinity
  Error.prepareStackTrace = (_, sites) => sites
  Error.captureStackTrace(holder)
  const { stack = [] } = holder
  Error.stackTraceLimit = stackTraceLimit
  Error.prepareStackTrace = prepareStackTrace
  return stack
}

function overflow(frames: readonly NodeJS.CallSite[]): Violation {
  const times = Map.groupBy(frames, (frame) => `${frame.getFunctionName()} (${frame.getFileName()})`)
  const topFrames = [...times].sort(([, a], [, b]) => b.length - a.length).slice(0, FRAMES_SHOWN)
  const lines = topFrames.map(([callSite, { length }]) => `\n    ${length} times ${callSite}`)
  return new Violation('small-stack', `a node has ${frames.length} calls on its stack:${lines.join('')}`)
}
