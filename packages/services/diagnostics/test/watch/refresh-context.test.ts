import { ConnectionError, TimeoutError } from '@millrace/client'
import { expect, it } from 'vitest'
import { queryBroker, Gaps, type RefreshContext } from '../../src/watch/refresh-context.ts'

it.each([
  ['a timeout', new TimeoutError('it failed'), [2]],
  ['a broken connection', new ConnectionError('it failed'), [2]],
  ['an error that a timeout caused', new Error('it failed', { cause: new TimeoutError('too late') }), [2]],
  ['a refusal', new Error('it failed'), [1, 2]],
])('%s is a gap, and only brokers that answer are asked again', async (_, error, expected) => {
  const context = { gaps: new Gaps(), silent: new Set() } as RefreshContext
  await queryBroker(context, { id: 1, what: 'Disks' }, () => Promise.reject(error))
  const asked: number[] = []
  for (const id of [1, 2]) await queryBroker(context, { id, what: 'Offsets' }, async () => void asked.push(id))
  expect(asked).toEqual(expected)
  expect(context.gaps.list([1, 2])).toEqual([{ what: 'Disks of broker 1', why: 'It failed.' }])
})
