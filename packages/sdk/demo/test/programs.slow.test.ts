import { createTestCluster, json, type TestCluster } from '@millrace/testing'
import { testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { type Arrival, arrival } from '../src/arrival.ts'
import { type Answer, City, type Position, type RideRequest, SPEED, type Trip } from '../src/city.ts'
import { dispatch } from '../src/dispatch.ts'
import { drivers } from '../src/drivers.ts'
import { surgeApp } from '../src/surge.ts'
import { ARRIVALS, POSITIONS, REQUESTS, RIDES, SURGE } from '../src/topics.ts'

/** Starts a single-node cluster with the demo's topics. */
function clusterOfCity(): Promise<TestCluster> {
  const topics = Object.fromEntries([POSITIONS, REQUESTS, RIDES, ARRIVALS].map((name) => [name, { partitions: 3 }]))
  return createTestCluster({ topics, timeoutMs: 60_000 })
}

function positionOf(driver: string, x: number, trip: Trip | null = null): Position {
  return { driver, number: 1, at: { x, y: 0 }, district: 'south', trip }
}

function requestOf(ride: string, x: number): RideRequest {
  return { ride, from: { x, y: 0 }, to: { x: 0, y: 0 }, district: 'south' }
}

/** Runs a program until the test is done with it. */
async function during(run: (signal: AbortSignal) => Promise<void>, test: () => Promise<void>): Promise<void> {
  const ending = new AbortController()
  const ended = run(ending.signal)
  await Promise.race([ended, test()])
  ending.abort()
  await ended
}

it('dispatch gives each rider the nearest driver who is free, and each driver one rider', async () => {
  await using cluster = await clusterOfCity()
  const { connection } = cluster
  const busy: Trip = { ride: 'ride-0', hasRider: true, goal: { x: 0, y: 0 } }
  const sent = [positionOf('near', 200), positionOf('busy', 100, busy), positionOf('far', 900)]
  const read: string[] = []
  await during(
    (signal) => dispatch({ ...connection, signal, onRead: ({ driver }) => read.push(driver) }),
    async () => {
      await cluster.send(
        POSITIONS,
        sent.map((value) => ({ key: value.driver, value })),
      )
      await expect.poll(() => read.toSorted()).toEqual(['busy', 'far', 'near'])
      const answers: (Answer | null)[] = []
      for (const ride of ['ride-1', 'ride-2', 'ride-3']) {
        await cluster.send(REQUESTS, [{ value: requestOf(ride, 100) }])
        const found = await cluster.records(RIDES, { count: answers.length + 1, value: json<Answer>() })
        answers.push(found.find(({ value }) => value?.ride === ride)?.value ?? null)
      }
      expect(answers).toEqual([
        { ride: 'ride-1', driver: 'near' },
        { ride: 'ride-2', driver: 'far' },
        { ride: 'ride-3', driver: null },
      ])
    },
  )
})

it('arrival reports the pickup time and the arrival time, without repeating itself', async () => {
  await using cluster = await clusterOfCity()
  const { connection } = cluster
  const goal = { x: 0, y: 0 }
  const trips = [
    { x: 500, hasRider: false },
    { x: 490, hasRider: false },
    { x: 300, hasRider: true },
  ]
  const sent = trips.map(({ x, hasRider }) => positionOf('driver-1', x, { ride: 'ride-1', hasRider, goal }))
  await during(
    (signal) => arrival({ ...connection, signal }),
    async () => {
      const timestamp = Date.now()
      await cluster.send(
        POSITIONS,
        sent.map((value, at) => ({ key: 'driver-1', value, timestamp: timestamp + 1_000 * at })),
      )
      const found = await cluster.records(ARRIVALS, { count: 2, value: json<Arrival>() })
      expect(found.map(({ value }) => value)).toEqual([
        { ride: 'ride-1', hasRider: false, at: timestamp + (1_000 * 500) / SPEED },
        { ride: 'ride-1', hasRider: true, at: timestamp + 2_000 + (1_000 * 300) / SPEED },
      ])
      await cluster.caughtUp('arrival')
      expect(await cluster.records(ARRIVALS)).toHaveLength(2)
    },
  )
})

it('the phones send a position of each driver every second, and follow the answers', async () => {
  await using cluster = await clusterOfCity()
  const { connection } = cluster
  const city = new City({ drivers: 300, seed: 1 })
  const acknowledged: Position[] = []
  const isDriving = ({ trip }: Position): boolean => trip !== null
  await during(
    (signal) => dispatch({ ...connection, signal }),
    () =>
      during(
        (signal) =>
          drivers({
            ...connection,
            signal,
            city,
            onDelivery: ({ record }) => acknowledged.push(record.value as Position),
          }),
        () => expect.poll(() => acknowledged.some(isDriving)).toBe(true),
      ),
  )
  expect(city.present.unanswered).toBe(0)
  const written = (await cluster.records(POSITIONS, { value: json<Position>() })).map(({ value }) => value)
  expect(written).toHaveLength(acknowledged.length)
  expect(new Set(written.map((position) => position?.driver)).size).toBe(300)
})

it('rides cost more in a district where more riders ask than drivers are free', () => {
  const driver = testDriver(surgeApp(), { now: Date.UTC(2026, 0, 1) })
  const free = (name: string, district: string): Position => ({ ...positionOf(name, 0), number: 10, district })
  for (const at of Array(18).keys())
    driver.topic(POSITIONS).send({ value: free(`driver-${at}`, at < 9 ? 'south' : 'north') })
  for (const ride of ['ride-1', 'ride-2', 'ride-3']) driver.topic(REQUESTS).send({ value: requestOf(ride, 0) })
  driver.advance('30s')
  const start = Date.UTC(2026, 0, 1)
  expect(driver.topic(SURGE).readValues()).toEqual(
    expect.arrayContaining([
      { district: 'south', factor: 2, asked: 3, free: 9, start },
      { district: 'north', factor: 1, asked: 0, free: 9, start },
    ]),
  )
})
