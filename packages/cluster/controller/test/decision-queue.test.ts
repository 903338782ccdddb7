import { testWorld, VirtualTime } from '@millrace/sim-world'
import { expect, test } from 'vitest'
import { LIMITS } from '@millrace/base'
import { DecisionQueue, type TaskKind } from '../src/decision-queue.ts'

/**
 * Queues all tasks at once, and returns their names in completion order. `turns` is the number of event loop turns that
 * a task fills with work. With 0, it does no work.
 */
function orderOf(tasks: readonly (readonly [name: string, kind: TaskKind, turns: number])[]): string {
  const time = new VirtualTime({ startMs: 0 })
  const ended: string[] = []
  let work = 0
  const queue = new DecisionQueue({ timers: testWorld({}, time).timers, work: () => work, mustWait: () => false })
  for (const [name, kind, turns] of tasks) {
    let left = turns
    const run = (): boolean => {
      if (left > 0) work += LIMITS.decisionPartitions
      if (--left > 0) return true
      ended.push(name)
      return false
    }
    queue.add({ run, dropped: () => {}, bytes: 1 }, kind)
  }
  time.pass(1000)
  expect(queue.bytes).toBe(0)
  return ended.join(' ')
}

test.for([
  ['broker', 'client'],
  ['client', 'broker'],
] as const)('short tasks wait for only one of the long tasks of a %s', ([busy, other]) => {
  const long = ['A', 'B', 'C'].map((name) => [name, busy, 3] as const)
  const short = ['x', 'y', 'z'].map((name) => [name, other, 0] as const)
  expect(orderOf([...long, ...short])).toBe('A x y z B C')
})

test('long tasks of brokers and clients alternate, after the urgent ones', () => {
  const tasks = [
    ['A', 'broker', 3],
    ['B', 'broker', 3],
    ['C', 'broker', 3],
    ['x', 'client', 4],
    ['y', 'client', 4],
    ['!', 'urgent', 3],
  ] as const
  expect(orderOf(tasks)).toBe('A ! x B y C')
})
