import { expect, it } from 'vitest'
import type { SinkContext, SinkTask } from '../src/connector.ts'
import { NOTHING } from '../src/record.ts'
import { SinkDelivery } from '../src/tasks/sink-delivery.ts'

it('does not let a running put write for partitions that the group has taken meanwhile', async () => {
  const [began, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const calls: string[] = []
  const task: SinkTask<object> = {
    async put(records) {
      began.resolve()
      await resumed.promise
      await delivery.confirmOwnership()
      calls.push(...records.map(({ topic }) => `write ${topic}`))
    },
    close([source], { isLate }) {
      calls.push(`close ${source?.topic}${isLate ? ' late' : ''}`)
      return []
    },
  }
  const context = { signal: new AbortController().signal, status: (_text: string): void => undefined }
  const delivery = new SinkDelivery(task, context as SinkContext<object>)
  const [lost, kept] = [
    { topic: 'lost', partition: 0 },
    { topic: 'kept', partition: 0 },
  ]
  for (const source of [lost, kept]) await delivery.open(source)
  const content = { offset: 0, timestamp: 0, key: NOTHING, value: NOTHING, headers: [] }
  const putting = delivery.put(
    [lost, kept].map((source) => ({ source, next: 1, record: { ...source, ...content, source } })),
  )
  await began.promise
  const excluding = delivery.lose([lost])
  resumed.resolve()
  await Promise.all([putting, excluding])
  expect(calls).toEqual(['close lost late', 'write kept'])
})
