import { expect, it } from 'vitest'
import { SickCluster } from './sick-cluster.ts'

async function withDemoted(id: number, options?: ConstructorParameters<typeof SickCluster>[0]): Promise<SickCluster> {
  const cluster = await new SickCluster(options).start()
  await cluster.load()
  await cluster.suffer(id, 'a slow disk', 8_000)
  expect(cluster.demotion(id)?.stage).toBe('demoted')
  return cluster
}

it('a broker whose slow disk has failed recovers with its other disk', async () => {
  const cluster = await withDemoted(4, { size: 4, settings: () => ['log.dirs=/data,/second'] })
  cluster.machine(4).storage.setPersistentFault({ affects: (path) => path.startsWith('/second'), fails: 'append' })
  await cluster.pass(5_000)
  cluster.stopLoad()
  await cluster.pass(50_000)
  expect(cluster.image.brokers.get(4)?.offlineDirectories).toHaveLength(1)
  expect(cluster.demotion(4)?.stage).toBe('probation')
})

it('a demoted broker that vanished under an earlier controller makes room for a sick one', async () => {
  const cluster = await withDemoted(5, { size: 5 })
  cluster.stopLoad()
  cluster.links('cut', 5)
  await cluster.pass(5_000)
  for (const id of [4, 1, 2, 3]) await cluster.restart(id)
  await cluster.restart(cluster.controller)
  await cluster.pass(30_000)
  await cluster.suffer(4, 'a slow link', 8_000)
  expect(cluster.demotion(4)?.stage).toBe('demoted')
})

it('a demoted replica takes the place of a healthy one that vanishes', async () => {
  const cluster = await withDemoted(2)
  cluster.slowDisk(2, 300)
  const beganMs = cluster.nowMs
  cluster.links('cut', cluster.controller)
  await cluster.pass(20_000)
  expect(cluster.worstLatencyMs(beganMs)).toBeLessThan(15_000)
})

it('a broker that has just recovered makes room for the next sick one', async () => {
  const cluster = await withDemoted(2)
  await cluster.suffer(3, 'a slow disk', 25_000)
  expect([2, 3].map((id) => cluster.demotion(id)?.stage)).toEqual(['readmitted', 'demoted'])
})

it('a broker whose disk hangs is demoted before its directory counts as stalled', async () => {
  const cluster = await new SickCluster().start()
  await cluster.load()
  const [sick] = cluster.standbys
  cluster.slowDisk(sick, Infinity)
  await cluster.pass(8_000)
  expect([...cluster.everDemoted]).toEqual([sick])
})

it('a controller is elected although a vote takes longer than an election timeout', async () => {
  const cluster = await withDemoted(2)
  const lost = cluster.controller
  cluster.stopLoad()
  cluster.slowDisk(2, 2_500)
  cluster.links('cut', lost)
  await cluster.pass(90_000)
  expect(cluster.image.brokers.get(lost)?.fenced).toBe(true)
})
