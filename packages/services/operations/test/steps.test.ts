import { expect, it } from 'vitest'
import { balanceSteps, drainSteps } from '../src/plan.ts'

const BROKERS = [0, 1, 2, 3].map((id) => ({ id, rack: null, isRunning: true, isOpen: true }))
const PARTITIONS = Array.from({ length: 1_600 }, (_, at) => ({
  topic: `t${at % 500}`,
  partition: Math.floor(at / 500),
  replicas: [at % 3, (at + 1) % 3],
  bytes: (at % 97) * 1e6,
}))

it.each([
  ['balances', () => balanceSteps(BROKERS, PARTITIONS.slice(0, 400))],
  ['drains', () => drainSteps(1, BROKERS, PARTITIONS)],
])('a plan that %s is made in many steps, so that a node can do other things between them', (_, begin) => {
  const steps = begin()
  let count = 0
  let step = steps.next()
  for (; step.done !== true; step = steps.next()) count++
  expect(count).toBeGreaterThanOrEqual(2)
  expect(step.value.moves.length).toBeGreaterThan(100)
})
