import { formatAddress, BLOCK, DISTRICTS, districtOf, distance, drive, LAST_STREET, type Point } from './streets.ts'

/** What a driver's phone sends every second. */
export interface Position {
  readonly driver: string
  /** A sequence number per driver, used to detect lost positions. */
  readonly number: number
  readonly at: Point
  readonly district: string
  /** The current trip, or null while the driver is free. */
  readonly trip: Trip | null
}

/** Where a driver goes for a ride: to the rider first, and then to the rider's destination. */
export interface Trip {
  readonly ride: string
  readonly hasRider: boolean
  readonly goal: Point
}

/** What a rider's phone sends. */
export interface RideRequest {
  readonly ride: string
  readonly from: Point
  readonly to: Point
  readonly district: string
}

/** The response to a ride request. If no driver is free, the rider asks again. */
export interface Answer {
  readonly ride: string
  readonly driver: string | null
}

interface Driver {
  readonly name: string
  at: Point
  goal: Point
  ride: Ride | null
  hasRider: boolean
  /** The sequence number of the last position. Each driver starts from a different number. */
  number: number
}

interface Ride {
  readonly request: RideRequest
  readonly since: number
  /** Whether a response is pending. */
  isAsked: boolean
  driver: Driver | null
}

export interface CityOptions {
  readonly drivers: number
  readonly seed: number
}

/** The driving speed, in metres per second. */
export const SPEED = 10
/** Calls of `tick` per simulated second. */
export const TICKS = 10
/**
 * One new rider appears each second for every `DRIVERS_PER_RIDER` drivers. A ride takes about a minute, so about a
 * third of the drivers are busy.
 */
const DRIVERS_PER_RIDER = 200
const RETRY_TICKS = 2 * TICKS
const RUSH_TICKS = 30 * TICKS
const FARTHEST_BLOCKS = 5
const MAX_WAITS = 200

/**
 * A simulated city with drivers and riders. It has no clock and does no I/O, so its state depends only on the seed and
 * the responses to its ride requests.
 */
export class City {
  /** The waiting times of recent riders until pickup, in seconds. */
  readonly waits: number[] = []
  /** The number of duplicate responses to ride requests. */
  repeatedAnswers = 0
  /** The last rider who was assigned a driver. */
  latest: RideRequest | null = null
  asked = 0
  done = 0
  private readonly random: () => number
  private readonly drivers = new Map<string, Driver>()
  private readonly inTurns: readonly Driver[]
  private readonly rides = new Map<string, Ride>()
  private askAgain: { readonly ride: Ride; readonly at: number }[] = []
  private now = 0
  private newRiders = 0
  private rush = ''

  constructor({ drivers, seed }: CityOptions) {
    this.random = seededRandom(seed)
    this.inTurns = Array.from({ length: drivers }, (_, at) => {
      const point = this.corner()
      return { name: `driver-${at + 1}`, at: point, goal: point, ride: null, hasRider: false, number: at }
    })
    for (const driver of this.inTurns) this.drivers.set(driver.name, driver)
  }

  /**
   * Advances the simulation by a tenth of a second, and returns the new positions and ride requests. The drivers take
   * turns: each driver moves on every tenth tick, by the distance covered in one second.
   */
  tick(): { readonly positions: readonly Position[]; readonly requests: readonly RideRequest[] } {
    const positions: Position[] = []
    for (let at = this.now % TICKS; at < this.inTurns.length; at += TICKS)
      positions.push(this.move(this.inTurns[at] as Driver))
    this.now++
    return { positions, requests: [...this.repeatedRequests(), ...this.newRequests()] }
  }

  /** Delivers a response to the rider and the driver. Returns false if it does not start a ride. */
  answer({ ride: name, driver: driverName }: Answer): boolean {
    const ride = this.rides.get(name)
    if (ride?.isAsked !== true) {
      this.repeatedAnswers++
      return false
    }
    ride.isAsked = false
    const driver = driverName === null ? undefined : this.drivers.get(driverName)
    if (driver === undefined || driver.ride !== null) {
      this.askAgain.push({ ride, at: this.now + RETRY_TICKS })
      return false
    }
    ride.driver = driver
    driver.ride = ride
    driver.goal = ride.request.from
    this.latest = ride.request
    return true
  }

  /** The active rides, by the state of their riders. */
  get present(): { readonly unanswered: number; readonly waiting: number; readonly driving: number } {
    const rides = [...this.rides.values()]
    const driving = rides.filter(({ driver }) => driver?.hasRider === true).length
    return { unanswered: rides.filter(({ isAsked }) => isAsked).length, waiting: rides.length - driving, driving }
  }

  private move(driver: Driver): Position {
    driver.at = drive(driver.at, driver.goal, SPEED)
    if (distance(driver.at, driver.goal) === 0) this.arrive(driver)
    const { name, at, goal, ride, hasRider } = driver
    const trip = ride === null ? null : { ride: ride.request.ride, hasRider, goal }
    return { driver: name, number: ++driver.number, at, district: districtOf(at), trip }
  }

  private arrive(driver: Driver): void {
    const { ride } = driver
    if (ride !== null && !driver.hasRider) {
      driver.hasRider = true
      driver.goal = ride.request.to
      this.waits.push((this.now - ride.since) / TICKS)
      if (this.waits.length > MAX_WAITS) this.waits.shift()
      return
    }
    if (ride !== null) {
      this.rides.delete(ride.request.ride)
      this.done++
    }
    Object.assign(driver, { ride: null, hasRider: false, goal: this.cornerNear(driver.at) })
  }

  private repeatedRequests(): readonly RideRequest[] {
    const due = this.askAgain.filter(({ at }) => at <= this.now)
    if (due.length === 0) return []
    this.askAgain = this.askAgain.slice(due.length)
    return due.map(({ ride }) => {
      ride.isAsked = true
      return ride.request
    })
  }

  private newRequests(): readonly RideRequest[] {
    if (this.now % RUSH_TICKS === 1) this.rush = DISTRICTS[this.randomInt(DISTRICTS.length)] as string
    this.newRiders += this.inTurns.length / DRIVERS_PER_RIDER / TICKS
    const requests: RideRequest[] = []
    for (; this.newRiders >= 1; this.newRiders--) requests.push(this.newRequest())
    return requests
  }

  /** Creates a ride request. Half of the riders start in a hot spot, as if a concert or a match had just ended. */
  private newRequest(): RideRequest {
    let from = this.corner()
    if (this.randomInt(2) === 0) while (districtOf(from) !== this.rush) from = this.corner()
    const request = { ride: `ride-${++this.asked}`, from, to: this.cornerNear(from), district: districtOf(from) }
    this.rides.set(request.ride, { request, since: this.now, isAsked: true, driver: null })
    return request
  }

  private corner(): Point {
    return { x: BLOCK * this.randomInt(LAST_STREET + 1), y: BLOCK * this.randomInt(LAST_STREET + 1) }
  }

  /** Returns a different street corner near the given point. */
  private cornerNear({ x, y }: Point): Point {
    const near = (metres: number): number => {
      const street = Math.round(metres / BLOCK) + this.randomInt(2 * FARTHEST_BLOCKS + 1) - FARTHEST_BLOCKS
      return BLOCK * Math.min(LAST_STREET, Math.max(0, street))
    }
    for (;;) {
      const corner = { x: near(x), y: near(y) }
      if (distance(corner, { x, y }) >= BLOCK) return corner
    }
  }

  private randomInt(max: number): number {
    return Math.floor(max * this.random())
  }
}

/** The mulberry32 random number generator, which returns numbers in [0, 1). */
function seededRandom(seed: number): () => number {
  let state = seed
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}

export function describeRoute({ from, to }: RideRequest): string {
  return `${formatAddress(from)} → ${formatAddress(to)}`
}
