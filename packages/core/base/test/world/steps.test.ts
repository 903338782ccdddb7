import { expect, test } from 'vitest'
import { runStepsAsync, type Steps, TimeSlicer } from '../../src/index.ts'

test('sliced work pauses when a slice is used up, and the pause does not count towards the next one', async () => {
  let nowMs = 0
  const pauses: number[] = []
  const slicer = new TimeSlicer({ now: () => nowMs }, 10, async () => {
    pauses.push(nowMs)
    nowMs += 100
  })
  function* work(): Steps<string> {
    for (let step = 0; step < 7; step++) yield void (nowMs += 4)
    return 'result'
  }
  expect(await runStepsAsync(work(), () => slicer.maybeYield())).toBe('result')
  expect(pauses).toEqual([12, 124])
})
