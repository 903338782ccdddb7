import { describe, expect, it } from 'vitest'
import { SickCluster } from './sick-cluster.ts'

async function loaded(options?: ConstructorParameters<typeof SickCluster>[0]): Promise<SickCluster> {
  const cluster = await new SickCluster(options).start()
  await cluster.load()
  return cluster
}

describe.each([
  ['a slow disk', 'disk'],
  ['a stalling disk', 'disk'],
  ['pauses', 'pauses'],
  ['a slow link', 'network'],
  ['a flapping link', 'network'],
] as const)('a node with %s', (fault, cause) => {
  it.each(['a standby', 'the controller'])('slows no write if it is %s and leads the only partition', async (role) => {
    const cluster = await new SickCluster().start()
    const sick = role === 'the controller' ? cluster.controller : cluster.standbys[0]
    await cluster.load([sick])
    const beganMs = cluster.nowMs
    await cluster.suffer(sick, fault, 24_000)
    expect(cluster.demotion(sick)).toMatchObject({ stage: 'demoted', cause, probationMs: 30_000 })
    expect([...cluster.everDemoted]).toEqual([sick])
    expect(cluster.controller).not.toBe(sick)
    expect(cluster.worstLatencyMs(beganMs + 15_000)).toBeLessThan(250)
  })

  it('stays demoted in an idle cluster until it is well', async () => {
    const cluster = await loaded()
    const [sick] = cluster.standbys
    await cluster.suffer(sick, fault, 15_000)
    cluster.stopLoad()
    await cluster.suffer(sick, fault, 100_000)
    expect(cluster.demotion(sick)).toMatchObject({ stage: 'demoted', probationMs: 30_000 })
    await cluster.pass(90_000)
    expect(cluster.demotion(sick)?.stage).toBe('readmitted')
  })
})

describe('a demoted node', () => {
  it('rejoins the ISRs before it leads, and a relapse doubles its probation', async () => {
    const cluster = await loaded()
    await cluster.suffer(1, 'a slow disk', 8_000)
    expect(cluster.partition(1).isr).not.toContain(1)
    await cluster.pass(55_000)
    expect(cluster.demotion(1)?.stage).toBe('probation')
    expect(cluster.partition(1).isr).toContain(1)
    expect(cluster.partition(0).leader).not.toBe(1)
    await cluster.pass(40_000)
    expect(cluster.partition(0).leader).toBe(1)
    await cluster.suffer(1, 'a slow disk', 8_000)
    expect(cluster.demotion(1)).toMatchObject({ stage: 'demoted', probationMs: 60_000 })
  })

  it('stays demoted if all nodes restart while its link is slow', async () => {
    const cluster = await loaded()
    cluster.addRoundTrip(1, 300)
    for (const id of cluster.ids) {
      await cluster.pass(10_000)
      await cluster.restart(id)
    }
    await cluster.pass(60_000)
    expect(cluster.demotion(1)).toMatchObject({ stage: 'demoted', probationMs: 30_000 })
  })

  it('stays demoted beside a disk that is far less slow, although another controller judges that', async () => {
    const cluster = await loaded()
    const { controller, standbys } = cluster
    cluster.slowDisk(controller, 1_000)
    await cluster.pass(15_000)
    cluster.slowDisk(standbys[0], 200)
    await cluster.pass(75_000)
    expect(cluster.demotion(controller)?.stage).toBe('demoted')
  })

  it('is found quickly if its slow disk also blocks its process', async () => {
    const cluster = await new SickCluster().start()
    const [sick] = cluster.standbys
    await cluster.load([sick])
    cluster.slowDisk(sick, 300)
    await cluster.pass(500)
    for (let block = 0; block < 5; block++) {
      cluster.machine(sick).stall(300_000)
      await cluster.pass(700)
    }
    expect(cluster.demotion(sick)?.cause).toBe('disk')
  })

  it.each(['', '2'])('follows the dynamic setting of the broker resource "%s"', async (resource) => {
    const cluster = await loaded()
    cluster.slowDisk(2, 300)
    for (const isEnabled of [true, false, true]) {
      cluster.configure(resource, 'auto.demotion.enable', String(isEnabled))
      await cluster.pass(6_000)
      expect(cluster.demotion(2) !== null).toBe(isEnabled)
    }
  })

  it('is found among nine nodes, of which only some ping it', async () => {
    const cluster = await loaded({ size: 9 })
    await cluster.suffer(7, 'a slow link', 5_000)
    expect([...cluster.everDemoted]).toEqual([7])
  })
})

describe('no node is demoted', () => {
  it('after one pause of 4 s, which does not end its session either', async () => {
    const cluster = await loaded()
    for (const id of cluster.ids) {
      cluster.machine(id).stall(4_000_000)
      await cluster.pass(25_000)
    }
    expect([...cluster.everDemoted]).toEqual([])
    expect(cluster.partition(0).partitionEpoch).toBe(0)
  })

  it('for slow disk calls that no write waits for, as when it creates logs', async () => {
    const cluster = await loaded()
    const beganMs = cluster.nowMs
    cluster.machine(2).storage.setPersistentFault({ affects: (path) => path.includes('fresh'), extraUs: 400_000 })
    for (let topic = 0; topic < 10; topic++) {
      cluster.createTopic(`fresh${topic}`)
      await cluster.pass(1_000)
    }
    expect(cluster.worstLatencyMs(beganMs)).toBeLessThan(250)
    expect([...cluster.everDemoted]).toEqual([])
  })

  it('in a rolling restart', async () => {
    const cluster = await loaded()
    for (const id of [...cluster.ids, ...cluster.ids]) {
      await cluster.restart(id)
      await cluster.pass(2_000)
    }
    expect([...cluster.everDemoted]).toEqual([])
  })

  it.each([70, 140, 300])('for a distance of %i ms', async (ms) => {
    const cluster = new SickCluster()
    cluster.addRoundTrip(3, ms)
    await (await cluster.start()).load()
    await cluster.pass(25_000)
    expect([...cluster.everDemoted]).toEqual([])
  })

  it.each([2, 3])('if %i disks become slow together', async (count) => {
    const cluster = await loaded()
    for (const id of cluster.ids.slice(0, count)) cluster.slowDisk(id, 200 + 100 * id)
    await cluster.pass(25_000)
    expect([...cluster.everDemoted]).toEqual([])
  })

  it.each([['its file exempts it', (id: number) => [`auto.demotion.enable=${id !== 2}`]]])(
    'if %s',
    async (_, settings) => {
      const cluster = await loaded({ settings })
      await cluster.suffer(2, 'a slow disk', 10_000)
      expect([...cluster.everDemoted]).toEqual([])
      expect(JSON.stringify(cluster.log)).toContain('broker 2 is slow, but was not demoted')
    },
  )
})

describe.each(['a', 'b', 'c'])('with seed %s, writes resume quickly', (seed) => {
  it.each([
    ['a standby vanishes', 2_300, (cluster: SickCluster) => cluster.links('cut', cluster.standbys[0])],
    ['the controller vanishes', 3_000, (cluster: SickCluster) => cluster.links('cut', cluster.controller)],
    [
      'two standbys are cut apart',
      2_000,
      (cluster: SickCluster) => cluster.links('cut', cluster.standbys[0], [cluster.standbys[1]]),
    ],
    [
      'a standby is cut from the controller',
      2_300,
      (cluster: SickCluster) => cluster.links('cut', cluster.standbys[0], [cluster.controller]),
    ],
  ])('after %s', async (_, limitMs, fail) => {
    const cluster = await loaded({ seed })
    const beganMs = cluster.nowMs
    fail(cluster)
    await cluster.pass(15_000)
    expect(cluster.worstLatencyMs(beganMs)).toBeLessThan(limitMs)
    expect([...cluster.everDemoted]).toEqual([])
  })
})

it('an explicit session timeout also applies to a vanished machine', async () => {
  const cluster = await loaded({ settings: () => ['broker.session.timeout.ms=9000'] })
  cluster.links('cut', cluster.standbys[0])
  await cluster.pass(4_000)
  expect(cluster.partition(0).isr).toHaveLength(3)
})
