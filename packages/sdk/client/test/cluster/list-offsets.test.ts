import { ListOffsetsApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { text } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'

describe('a consumer that begins at a time after the last record', () => {
  it('reads a record that is written while it looks for its offset', async () => {
    await using cluster = await FakeCluster.with('orders')
    const write = (): 'pass' => {
      if (cluster.count(ListOffsetsApi) === 2) cluster.write('orders', 0, 'first')
      return 'pass'
    }
    cluster.script(ListOffsetsApi, write, 2)
    const assign = [{ topic: 'orders', from: { timestamp: 5 }, to: 1 }]
    const seen: (string | null)[] = []
    for await (const { value } of cluster.client().consumer({ assign, value: text })) seen.push(value)
    expect(seen).toEqual(['first'])
  })
})
