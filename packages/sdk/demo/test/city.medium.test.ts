import { expect, inject, it } from 'vitest'
import { City, type Position, type RideRequest, SPEED, TICKS } from '../src/city.ts'
import { formatAddress, BLOCK, DISTRICTS, districtOf, distance, drive, LAST_STREET } from '../src/streets.ts'

const DRIVERS = 100
const SECONDS = 900

/** Returns a seeded random number generator. */
function draws(seed: number): (randomInt: number) => number {
  let state = seed
  return (randomInt) => {
    state = (state * 48_271) % 2_147_483_647
    return state % randomInt
  }
}

interface Simulation {
  readonly city: City
  readonly positions: readonly Position[]
  readonly requests: readonly RideRequest[]
}

/** Simulates a city, by default for 15 minutes. Ride requests are answered late, and often with a busy driver. */
function live(seed: number, seconds = SECONDS): Simulation {
  const city = new City({ drivers: DRIVERS, seed })
  const draw = draws(seed)
  const open: string[] = []
  const positions: Position[] = []
  const requests: RideRequest[] = []
  for (let tick = 0; tick < seconds * TICKS; tick++) {
    const sent = city.tick()
    positions.push(...sent.positions)
    requests.push(...sent.requests)
    open.push(...sent.requests.map(({ ride }) => ride))
    while (open.length > 0 && draw(3) === 0) {
      const driver = draw(10) === 0 ? null : `driver-${1 + draw(DRIVERS)}`
      city.answer({ ride: open.shift() as string, driver })
    }
  }
  return { city, positions, requests }
}

const SEEDS = Array.from({ length: inject('depth') }, (_, at) => at + 1)

it.each(SEEDS)('a driver has at most one ride, and a ride one driver (seed %i)', (seed) => {
  const { city, positions } = live(seed)
  const driverOf = new Map<string, string>()
  const rideOf = new Map<string, string | null>()
  const ended = new Set<string>()
  const wrong: Position[] = []
  for (const position of positions) {
    const { driver, trip } = position
    const before = rideOf.get(driver) ?? null
    if (before !== null && before !== trip?.ride) ended.add(before)
    rideOf.set(driver, trip?.ride ?? null)
    if (trip === null) continue
    if (ended.has(trip.ride) || (driverOf.get(trip.ride) ?? driver) !== driver) wrong.push(position)
    driverOf.set(trip.ride, driver)
  }
  expect(wrong).toEqual([])
  expect(city.repeatedAnswers).toBe(0)
  expect(city.done).toBeGreaterThan(10)
  const { waiting, driving } = city.present
  expect(city.asked).toBe(waiting + driving + city.done)
})

it.each(SEEDS)('drivers move along the streets without jumps, and number their positions (seed %i)', (seed) => {
  const last = new Map<string, Position>()
  const isInCity = (metres: number): boolean => metres >= 0 && metres <= LAST_STREET * BLOCK
  const wrong = live(seed).positions.filter((position) => {
    const { at, driver, number, district } = position
    const before = last.get(driver)
    last.set(driver, position)
    const isOnStreet = (at.x % BLOCK === 0 || at.y % BLOCK === 0) && isInCity(at.x) && isInCity(at.y)
    const follows = before === undefined || (distance(before.at, at) <= SPEED && number === before.number + 1)
    return !isOnStreet || !follows || !DISTRICTS.includes(district)
  })
  expect(wrong).toEqual([])
  expect(last.size).toBe(DRIVERS)
})

it('the same seed and the same answers give the same city', () => {
  // Compare JSON text, because a deep comparison of so many objects takes seconds.
  const [first, again, other] = [7, 7, 8].map((seed) => {
    const { positions, requests } = live(seed, 300)
    return JSON.stringify({ positions, requests })
  })
  expect(again === first).toBe(true)
  expect(other === first).toBe(false)
})

it('a rider without a driver asks again after two seconds, and a second answer to one request is noticed', () => {
  const city = new City({ drivers: 300, seed: 1 })
  const ask = (): RideRequest | undefined => city.tick().requests[0]
  let request = ask()
  while (request === undefined) request = ask()
  const { ride } = request
  expect(city.answer({ ride, driver: null })).toBe(false)
  const later = Array.from({ length: 2 * TICKS }, () => city.tick().requests.map((sent) => sent.ride))
  expect(later.flat().filter((name) => name === ride)).toEqual([ride])
  expect(later.at(-1)).toContain(ride)
  expect(city.answer({ ride, driver: 'driver-1' })).toBe(true)
  expect(city.repeatedAnswers).toBe(0)
  expect(city.answer({ ride, driver: 'driver-2' })).toBe(false)
  expect(city.repeatedAnswers).toBe(1)
})

it('a car drives to the next corner before it turns', () => {
  const corner = { x: 300, y: 500 }
  expect(drive({ x: 100, y: 250 }, corner, 40)).toEqual({ x: 100, y: 290 })
  expect(drive({ x: 100, y: 250 }, corner, 70)).toEqual({ x: 120, y: 300 })
  expect(drive({ x: 100, y: 250 }, corner, 1_000)).toEqual(corner)
  expect(drive(corner, corner, 10)).toEqual(corner)
})

it('corners have the names of their street and avenue, and districts are thirds of the city', () => {
  expect(formatAddress({ x: 0, y: 1_000 })).toBe('11th Street and 1st Avenue')
  expect(formatAddress({ x: 2_100, y: 2_200 })).toBe('23rd Street and 22nd Avenue')
  const end = LAST_STREET * BLOCK
  const points = [
    { x: 0, y: 0 },
    { x: end, y: end },
    { x: 2_000, y: 2_000 },
    { x: 2_000, y: end },
    { x: end, y: 2_000 },
  ]
  expect(points.map(districtOf)).toEqual(['south-west', 'north-east', 'centre', 'north', 'east'])
})
