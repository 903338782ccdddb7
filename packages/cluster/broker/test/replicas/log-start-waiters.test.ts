import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { VirtualCluster } from '../virtual-cluster.ts'

it('a deletion of records is answered when the follower that it waits for leaves the ISR', async () => {
  const cluster = new VirtualCluster('deletion without follower', 2)
  await cluster.topic('t', [[1, 2]])
  expect(await cluster.produce(1, 't')).toBe(ErrorCode.NONE)
  cluster.links('cut', 'b1', ['b2'])
  const answers: (readonly number[])[] = []
  cluster.named(1, 't').deleteRecords(1, (...answer) => answers.push(answer))
  await cluster.pass(100)
  expect(answers).toEqual([])
  cluster.kill(2)
  await cluster.pass(500)
  expect(answers).toEqual([[ErrorCode.NONE, 1]])
})
