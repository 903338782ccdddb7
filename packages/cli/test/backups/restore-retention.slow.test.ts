import { expect, it, vi } from 'vitest'
import { TrustedClock } from '../../../cluster/broker/src/clock/trusted-clock.ts'
import { failUploads, RARE_POINTS, Site, TIERED, valuesOf, until } from '../restore-site.ts'

const DAY_MS = 86_400_000

it('restored records outlive their retention for a while, whether uploaded, awaiting upload or untiered', async () => {
  const site = new Site()
  const topics = { plain: { partitions: 1 }, due: { partitions: 1 } }
  const lost = await site.withOrders({ properties: RARE_POINTS, topics })
  const { admin } = lost.client
  await admin.createTopic({ name: 'tail', partitions: 1, configs: TIERED })
  failUploads(lost, 'topics/')
  for (const topic of ['plain', 'tail', 'due']) await lost.send(topic, [{ value: 'a' }, { value: 'b' }])
  const overdue = ['orders', 'plain', 'tail']
  for (const topic of overdue) await admin.alterTopicConfigs(topic, { 'retention.ms': String(DAY_MS) })
  await admin.alterTopicConfigs('due', { 'retention.ms': String(2.5 * DAY_MS) })
  await admin.backUpCluster()
  lost.kill(1)

  const next = await site.cluster({ properties: RARE_POINTS })
  const untilExpired = (topic: string) => until(async () => (await next.client.admin.offsets(topic, 0)).earliest >= 2)
  await next.advance('3d')
  await site.report(next)
  await until(() => site.files('topics/tail*/0/manifests/*').length > 0)
  await next.client.admin.createTopic({ name: 'new', partitions: 1, configs: { 'retention.ms': '60000' } })
  await next.send('new', [{ value: 'a' }, { value: 'b' }])
  await next.client.admin.alterTopicConfigs('due', { 'retention.ms': String(2 * DAY_MS) })
  await next.advance('23h')
  for (const topic of ['due', 'new']) await untilExpired(topic)
  const expectKept = async () => {
    for (const topic of overdue) expect([topic, ...(await valuesOf(next, topic))]).toEqual([topic, 'a', 'b'])
  }
  await expectKept()
  // A new broker also keeps them, because its date may be wrong. A test cluster never doubts its clock.
  using isNew = vi.spyOn(TrustedClock.prototype, 'isNew', 'get').mockReturnValue(true)
  await next.advance('2h')
  await expectKept()
  isNew.mockReturnValue(false)
  await next.advance('6m')
  for (const topic of overdue) await untilExpired(topic)
})
