import { expect, test } from 'vitest'
import { TOPIC } from '../cluster/model-cluster.ts'
import { ShareModel } from './share-model.ts'

test('each attempt gets the original record, even if the worker retries it without a release', async () => {
  const model = new ShareModel()
  model.append(['job'])
  const values: string[] = []
  const queue = model.client().queue({ group: 'workers', topics: [TOPIC] })
  void queue.run({ retry: { attempts: 7, delayMs: 1 } }, (record) => {
    values.push(String(record.value))
    record.value?.fill(0)
    Object.assign(record, { value: null })
    throw new Error('down')
  })
  await model.until(() => values.length === 7)
  expect(new Set(values)).toEqual(new Set(['job']))
})
