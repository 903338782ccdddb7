import { type Clock, Draw, ErrorCode, randomUuid, withDeadlines } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { SimBucket, testWorld } from '@millrace/sim-world'
import { Bucket, BucketOwnership, ownedStore, ownerName, snapshotKey, Takeover } from '../../src/index.ts'

export const LEASE_MS = 600

export function scene(seed = 0, leaseMs = LEASE_MS) {
  const random = new SeededRandom(`ownership ${seed}`)
  const world = testWorld()
  const { time } = world
  const newBucket = () => new SimBucket({ schedule: time.schedule, random })
  const bucket = newBucket()
  const connect = (to = bucket) => withDeadlines(to.store(time.incarnation), time, 500_000)
  /** The claim that each cluster's controller has recorded, by token. */
  const claims = new Map<string, string>()
  const generations = new Map<string, number>()
  const broker = (tierOwner = randomUuid(random), to = bucket) => {
    // The broker's view of the generation. It catches up with the controller only when the broker sends a request.
    let generation = 0
    const image = {
      tierOwner,
      topics: new Map(),
      table: (): Map<string, never> => new Map([['', { generation } as never]]),
      get tierClaim() {
        return claims.get(tierOwner) ?? null
      },
    }
    const parts = { world, image, store: connect(to), leaseMs }
    const ownership = new BucketOwnership(parts, {
      proposeClaim: (claim) => void time.after(5000, () => claims.set(tierOwner, image.tierClaim ?? claim)),
      proposeGeneration: (next, done) =>
        void time.after(5000, () => {
          if (next === (generations.get(tierOwner) ?? 0) + 1) generations.set(tierOwner, next)
          generation = generations.get(tierOwner) ?? 0
          done(ErrorCode.NONE)
        }),
    })
    ownership.start()
    return { image, ownership, unguarded: parts.store, store: ownedStore(parts, ownership), token: tierOwner }
  }
  const takeover = (token: string, clock: Clock = time) =>
    new Takeover({ bucket: new Bucket(connect(), world), clock, token, progress: () => {} })
  /** Runs virtual time until the promise is settled, and returns whether it was fulfilled. */
  const succeeds = async (promise: Promise<unknown>): Promise<boolean> => {
    const outcomes: boolean[] = []
    promise.then(
      () => outcomes.push(true),
      () => outcomes.push(false),
    )
    while (outcomes.length === 0) {
      time.pass(10)
      await new Promise(setImmediate)
    }
    return outcomes[0] === true
  }
  const saveSnapshot = (counter: number, token: string) =>
    bucket.objects.set(snapshotKey(ownerName({ counter, token }), 1, token), new Uint8Array(1))
  return {
    time,
    log: world.log,
    bucket,
    newBucket,
    claims,
    generations,
    broker,
    saveSnapshot,
    takeover,
    succeeds,
    draw: new Draw(random),
  }
}
