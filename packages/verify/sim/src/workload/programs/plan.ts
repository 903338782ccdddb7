import type { Codec, Draw } from '@millrace/base'

/**
 * Describes, as plain data, a program that uses the real client (`@millrace/client`). The program executes its steps in
 * order, then works steadily until the run ends. The plan stays valid if any step is removed.
 */
export type ProgramPlan = ProducerPlan | MemberPlan | FollowerPlan | CopierPlan | RecreatorPlan

/** A topic that is deleted and created again. Other clients ignore it. */
export const RECREATED_TOPIC = '__recreated'

interface Common {
  /** The program's host name. Each of its processes has a separate name. */
  readonly name: string
  /** How many of 1,000 broker responses are replaced by an error that is valid for the API. */
  readonly errorsPer1000: number
}

/** A program that produces records and checks the outcome of each. */
export interface ProducerPlan extends Common {
  readonly kind: 'producer'
  /** Whether the program writes to `RECREATED_TOPIC` instead of the regular topics. */
  readonly recreated?: true
  readonly options: {
    readonly acks: 'all' | 1 | 0
    readonly idempotent: boolean
    readonly compression: Codec
    readonly lingerMs: number
    readonly batchBytes: number
    readonly maxBatchBytes: number
    readonly bufferBytes: number
    readonly deliveryTimeoutMs: number
    readonly requestTimeoutMs: number
  }
  /** Whether the value format sometimes has to load something, such as a schema, before it can encode. */
  readonly loadsFormat: boolean
  readonly steps: readonly ProducerStep[]
}

/** Reads as a member of a group. */
export interface MemberPlan extends Common {
  readonly kind: 'member'
  /** Whether the program reads `RECREATED_TOPIC` instead of the regular topics. */
  readonly recreated?: true
  readonly protocol: 'auto' | 'classic' | 'consumer'
  /** How the program receives records: through a handler, or in a loop over records or batches. */
  readonly reads: 'run' | 'records' | 'batches'
  readonly concurrency: number
  readonly orderBy: 'partition' | 'key'
  readonly commitIntervalMs: number
  /** Whether the value format has to load a schema for some records. Loading often fails. */
  readonly loadsFormat?: boolean
  /** The percentages of records that are slow to handle, and of handler calls that fail. */
  readonly slowPercent: number
  readonly failPercent: number
  readonly steps: readonly MemberStep[]
}

/** Reads all partitions from their beginning, without a group. */
export interface FollowerPlan extends Common {
  readonly kind: 'follower'
  readonly steps: readonly ProcessStep[]
}

/** A program that deletes a topic and recreates it under the same name. */
export interface RecreatorPlan extends Common {
  readonly kind: 'recreator'
  readonly steps: readonly RecreatorStep[]
}

/** Copies transfers into another topic, exactly once. */
export interface CopierPlan extends Common {
  readonly kind: 'copier'
  readonly protocol: 'auto' | 'classic'
  readonly steps: readonly ProcessStep[]
}

interface Step {
  /** The delay before the step. */
  readonly waitMs: number
}

/** The steps that apply to every kind of program. */
export type ProcessStep = Step &
  (
    | {
        readonly do: 'close'
        readonly what: 'client' | 'part'
        /** The timeout of the close, or null for no timeout. */
        readonly timeoutMs: number | null
        /** Whether the program first starts a close without a timeout, and then calls close again. */
        readonly again: boolean
      }
    | { readonly do: 'kill' }
    /** All connections to a broker break. */
    | { readonly do: 'break' }
    /** The process is paused. */
    | { readonly do: 'stall'; readonly forMs: number }
  )

export type ProducerStep =
  | ProcessStep
  | (Step & {
      readonly do: 'send'
      readonly records: number
      /** The maximum value length. */
      readonly bytes: number
      /** Whether the records are sent in a single `sendAll` call. */
      readonly together: boolean
      /** The delay after which the program aborts the send, or null if it does not. */
      readonly abortMs: number | null
    })
  | (Step & { readonly do: 'flush' })

/** A step of the program that recreates a topic. `goneMs` is how long the topic stays deleted. */
export type RecreatorStep = ProcessStep | (Step & { readonly do: 'recreate'; readonly goneMs: number })

export type MemberStep =
  | ProcessStep
  | (Step & { readonly do: 'pause'; readonly forMs: number })
  /** Seeks back to an earlier record of a partition. */
  | (Step & { readonly do: 'seek'; readonly back: number })

/** The hosts of all programs that a run can have. */
export const PROGRAM_HOSTS = [1, 2, 3, 4].flatMap((at) => [
  `producer-${at}`,
  `reader-${at}`,
  `copier-${at}`,
  `follower-${at}`,
])

/** What all programs of a run have in common. */
type Shared = Omit<Common, 'name'>

/** Randomly chooses the programs of a run. `horizonUs` is how long the run injects faults. */
export function drawPrograms(
  draw: Draw,
  { horizonUs, copies }: { readonly horizonUs: number; readonly copies: boolean },
): readonly ProgramPlan[] {
  const shared = { errorsPer1000: draw.pick([0, 0, 5, 30, 100]) }
  const forMs = horizonUs / 1_000
  const producers = Array.from({ length: draw.between(1, 3) }, (_, at) =>
    drawProducer(draw, { name: `producer-${at + 1}`, ...shared }, forMs),
  )
  const protocol = draw.pick(['auto', 'classic', 'consumer'] as const)
  const members = Array.from({ length: draw.between(1, 3) }, (_, at) =>
    drawMember(draw, { name: `reader-${at + 1}`, ...shared, protocol }, forMs),
  )
  return [
    ...producers,
    ...members,
    ...(draw.chance(40) ? [drawFollower(draw, shared, forMs)] : []),
    ...(copies ? drawCopiers(draw, shared, forMs) : []),
    ...(draw.chance(40) ? drawRecreated(draw, shared, forMs) : []),
  ]
}

function drawProducer(draw: Draw, common: Common, forMs: number): ProducerPlan {
  const acks = ({ all: 'all', leader: 1, none: 0 } as const)[draw.weighted({ all: 80, leader: 12, none: 8 })]
  const options = {
    acks,
    idempotent: acks === 'all' && draw.chance(85),
    compression: draw.chance(50) ? 'none' : draw.pick<Codec>(['gzip', 'snappy', 'lz4', 'zstd']),
    lingerMs: draw.pick([0, 0, 5, 5, 50, 50, 5_000]),
    batchBytes: draw.pick([1, 300, 65_536]),
    maxBatchBytes: draw.pick([300, 900_000]),
    bufferBytes: draw.pick([300, 5_000, 1 << 20]),
    deliveryTimeoutMs: draw.pick([3_000, 10_000, 120_000]),
    requestTimeoutMs: draw.pick([1_000, 5_000]),
  } as const
  const closes = draw.pick([0, 0, 10])
  const steps = drawSteps(draw, forMs, (): ProducerStep => {
    const waitMs = 0
    if (draw.chance(closes)) return drawProcessStep(draw)
    if (draw.chance(4)) return { waitMs, do: 'flush' }
    if (draw.chance(4)) return { waitMs, do: 'break' }
    return {
      waitMs,
      do: 'send',
      records: draw.around(6),
      bytes: draw.pick([1, 100, 2_000]),
      together: draw.chance(25),
      abortMs: draw.chance(10) ? draw.pick([0, 1, 5, 20, 200]) : null,
    }
  })
  return { kind: 'producer', ...common, options, loadsFormat: draw.chance(20), steps }
}

function drawMember(draw: Draw, common: Common & Pick<MemberPlan, 'protocol'>, forMs: number): MemberPlan {
  const closes = draw.pick([0, 10, 40])
  return {
    kind: 'member',
    ...common,
    reads: draw.pick(['run', 'run', 'run', 'records', 'batches']),
    concurrency: draw.pick([1, 1, 4, 50]),
    orderBy: draw.pick(['partition', 'key']),
    commitIntervalMs: draw.pick([100, 1_000]),
    slowPercent: draw.pick([0, 1, 5]),
    failPercent: draw.pick([0, 5, 30]),
    steps: drawSteps(draw, forMs / 4, (): MemberStep => {
      if (draw.chance(closes)) return drawProcessStep(draw)
      if (draw.chance(10)) return { waitMs: 0, do: 'break' }
      if (draw.chance(20)) return { waitMs: 0, do: 'seek', back: draw.pick([1, 5, 100]) }
      return { waitMs: 0, do: 'pause', forMs: draw.pick([50, 1_000, 4_000]) }
    }).map((step) => ({ ...step, waitMs: 4 * step.waitMs })),
  }
}

function drawFollower(draw: Draw, shared: Shared, forMs: number): FollowerPlan {
  return { kind: 'follower', name: 'follower-1', ...shared, steps: drawRareSteps(draw, forMs) }
}

/**
 * Draws the programs that use `RECREATED_TOPIC`: a producer, a consumer group, and a program that occasionally
 * recreates the topic.
 */
function drawRecreated(draw: Draw, shared: Shared, forMs: number): readonly ProgramPlan[] {
  const protocol = draw.pick(['auto', 'classic', 'consumer'] as const)
  const recreator: RecreatorPlan = {
    kind: 'recreator',
    name: 'follower-4',
    ...shared,
    errorsPer1000: 0,
    steps: drawSteps(draw, forMs / 20, (): RecreatorStep => {
      return { waitMs: 0, do: 'recreate', goneMs: draw.pick([0, 0, 100, 1_000, 4_000]) }
    }).map((step) => ({ ...step, waitMs: 20 * step.waitMs })),
  }
  return [
    recreator,
    { ...drawProducer(draw, { name: 'producer-4', ...shared }, forMs), recreated: true },
    { ...drawMember(draw, { name: 'reader-4', ...shared, protocol }, forMs), recreated: true },
  ]
}

/** Draws two copiers, so that one can take over from the other. */
function drawCopiers(draw: Draw, shared: Shared, forMs: number): readonly CopierPlan[] {
  const protocol = draw.pick(['auto', 'classic'] as const)
  return Array.from({ length: draw.between(1, 2) }, (_, at) => ({
    kind: 'copier',
    name: `copier-${at + 1}`,
    ...shared,
    protocol,
    steps: drawRareSteps(draw, forMs),
  }))
}

function drawRareSteps(draw: Draw, forMs: number): readonly ProcessStep[] {
  return drawSteps(draw, forMs / 10, () => drawProcessStep(draw)).map((step) => ({ ...step, waitMs: 10 * step.waitMs }))
}

function drawProcessStep(draw: Draw): ProcessStep {
  const waitMs = 0
  switch (draw.weighted({ close: 50, kill: 25, stall: 15, break: 10 })) {
    case 'close':
      return {
        waitMs,
        do: 'close',
        what: draw.pick(['client', 'part']),
        timeoutMs: draw.chance(50) ? draw.pick([0, 50, 1_000, 5_000]) : null,
        again: draw.chance(25),
      }
    case 'kill':
      return { waitMs, do: 'kill' }
    case 'stall':
      return { waitMs, do: 'stall', forMs: draw.pick([1_000, 5_000, 12_000]) }
    default:
      return { waitMs, do: 'break' }
  }
}

/** Draws enough steps to fill `forMs`, with widely varying delays. */
function drawSteps<S extends Step>(draw: Draw, forMs: number, next: () => S): readonly S[] {
  const steps: S[] = []
  const meanMs = draw.pick([100, 300])
  for (let at = draw.between(0, 3_000); at < forMs;) {
    const waitMs = steps.length === 0 ? at : draw.pick([0, 1, 10, meanMs, meanMs, 5 * meanMs])
    steps.push({ ...next(), waitMs })
    at += waitMs + 1
  }
  return steps
}
