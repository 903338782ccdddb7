import { text } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { simulate } from '../../src/user/simulate.ts'

describe('a workload of a user', () => {
  it('reads every acknowledged value in the order of the sends if there are no faults', async () => {
    const values = Array.from({ length: 20 }, (_, at) => `value ${at}`)
    let read: string[] = []
    const report = await simulate({
      seed: 1,
      faults: false,
      async workload(cluster) {
        await cluster.createTopic('one', { partitions: 2 })
        for (const value of values) await cluster.send('one', 1, value)
        read = await cluster.read('one', 1)
      },
    })
    expect(report.violation).toBeNull()
    expect(read).toEqual(values)
    expect(report.faults).toEqual({})
  })

  it('can use the real client in processes that are killed', async () => {
    const values: (string | null)[] = []
    const report = await simulate({
      seed: 1,
      faults: false,
      properties: { 'num.partitions': '2' },
      async workload(cluster) {
        await cluster.createTopic('one')
        const [first, second] = [cluster.startProcess('first'), cluster.startProcess('second')]
        await first.run(() => first.client().producer().send({ topic: 'one', value: 'before' }))
        first.kill()
        second.disconnect()
        await second.run(async () => {
          const client = second.client()
          await client.admin.createTopic({ name: 'two' })
          values.push(String((await client.admin.describeTopic('two')).partitions.length))
          for await (const { value } of client.consumer({ assign: [{ topic: 'one' }], until: 'end', value: text }))
            values.push(value)
          await client.close()
        })
      },
    })
    expect(report.violation).toBeNull()
    expect(values).toEqual(['2', 'before'])
  })

  it('leads to a violation if it rejects', async () => {
    const report = await simulate({
      seed: 1,
      nodes: 1,
      faults: false,
      workload: () => Promise.reject(new Error('an order is lost')),
    })
    expect(report.violation).toMatchObject({
      invariant: 'workload',
      detail: expect.stringContaining('an order is lost'),
    })
  })

  it('leads to a violation after an unhandled rejection', async () => {
    const report = await simulate({
      seed: 1,
      nodes: 1,
      faults: false,
      async workload(cluster) {
        void Promise.reject(new Error('forgotten'))
        await cluster.sleep(1_000)
      },
    })
    expect(report.violation).toMatchObject({
      invariant: 'unhandled-rejection',
      detail: expect.stringContaining('forgotten'),
    })
  })

  it('must not wait for ever', async () => {
    const report = await simulate({ seed: 1, nodes: 1, faults: false, workload: () => new Promise(() => undefined) })
    expect(report.violation?.invariant).toBe('clients-come-to-an-end')
  })

  it('gives the same run twice', async () => {
    const workload = async (cluster: Parameters<Parameters<typeof simulate>[0]['workload']>[0]): Promise<void> => {
      await cluster.createTopic('one')
      for (let at = 0; at < 30; at++) await cluster.send('one', 0, `value ${at}`)
      await cluster.healed
    }
    const [first, second] = [await simulate({ seed: 3, workload }), await simulate({ seed: 3, workload })]
    expect(first.digest).toBe(second.digest)
    expect(first.violation).toBeNull()
  })
})
