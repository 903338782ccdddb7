import { expect, it } from 'vitest'
import type { SourceContext } from '../src/connector.ts'
import { runSourceTask } from '../src/tasks/source-loop.ts'

it('abandons a task that does not stop, and reports it', async () => {
  const stopController = new AbortController()
  const warnings: string[] = []
  const log = { warn: (_fields: object, event: string) => void warnings.push(event) }
  const context = { signal: stopController.signal, log, status: () => undefined } as unknown as SourceContext<object>
  const never = (): Promise<never> => new Promise(() => undefined)
  const delivery = { deliver: never, finish: async () => undefined }
  const started = (): void => stopController.abort()
  await runSourceTask({ task: { poll: never, stop: never }, context, delivery, graceMs: 10, started })
  expect(warnings).toEqual(['task did not stop in time and was abandoned'])
})
