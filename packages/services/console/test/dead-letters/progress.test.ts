import { expect, test } from 'vitest'
import type { DeadLetterJob } from '../../src/pages/dead-letters/job.ts'
import { renderProgress } from '../../src/pages/dead-letters/send-back-pane.ts'

test('a run that has read everything does not look finished while it is still sending', () => {
  const render = (read: number): string =>
    renderProgress({ progress: { read, total: 100, sent: 20 } } as DeadLetterJob<unknown>).text
  expect(render(50)).toContain('50 of 100 offsets read.')
  expect(render(100)).not.toMatch(/offsets read|value=/)
})
