import { expect, test } from 'vitest'
import { MissingTopics } from '../src/traffic/missing-topics.ts'

test('only lookups that are repeated after a second are reported, for two minutes and within a limit', () => {
  let nowUs = 0
  const missing = new MissingTopics({ monotonicUs: () => nowUs }, (topic) => topic === 'created')
  const askTwice = (topic: string, pauseUs: number): void => {
    missing.requested({ topic, user: 'ann', clientId: 'shop' })
    nowUs += pauseUs
    missing.requested({ topic, user: 'ann', clientId: 'shop' })
  }
  askTwice('polled', 500_000)
  askTwice('created', 1_000_000)
  askTwice('awaited', 1_000_000)
  expect(missing.repeated()).toMatchObject([{ topic: 'awaited', repeats: 1 }])
  nowUs += 121_000_000
  expect(missing.repeated()).toEqual([])
  askTwice('evicted', 1_000_000)
  for (let at = 0; at < 200; at++) askTwice(`topic-${at}`, 0)
  expect(missing.repeated()).toEqual([])
})
