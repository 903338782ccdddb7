import { expect, it, vi } from 'vitest'
import { ProgressPrinter } from '../../src/balance/progress.ts'

it('the progress of moves shows the rate and the remaining time', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const progress = new ProgressPrinter({ json: false })
  progress.expect(3, 210_000)
  now.mockReturnValue(10_000)
  progress.show({ partitions: 1, bytes: 10_000 })
  const lines = write.mock.calls.join('')
  vi.restoreAllMocks()
  expect(lines).toContain('/s, 3 min 20 s left (1 of 3 partitions)')
})
