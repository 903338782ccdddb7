import type { Draw } from '@millrace/base'

/** The compacted topic behind a global table that changes during the run and is used only for queries. */
export const PRICES = 'prices'

/**
 * The faults that affect a single worker. `close-client` closes the worker's client without closing the worker first.
 */
export const WORKER_FAULTS = ['kill', 'power-cut', 'wipe', 'stop', 'close-client', 'pause', 'cut'] as const
const BROKER_FAULTS = ['kill-broker', 'power-cut-of-brokers'] as const
const GLOBAL_CHANGES = ['grow-global', 'grow-global-during-load', 'recreate-global', 'cut-for-days'] as const
/**
 * Plan overrides that make a topic, a disk or a machine temporarily unavailable. Each key names an entry of `THEMES`.
 * One in eight runs with that theme uses the override.
 */
const LOSSES: Partial<Record<Theme, Partial<StreamsPlan>>> = {
  faults: { pattern: 'window', episodes: ['undelete-after-restart'] },
  'foreign keys': { episodes: ['undelete', 'return-after-weeks'] },
  standbys: { episodes: ['full-disk', 'undelete-after-creation'] },
  'global tables': { episodes: ['undelete-global', 'full-disk'] },
  'added partitions': { episodes: ['undelete-repartition'] },
}

const UNTIDY_EPISODES = ['stall', 'stall', 'redeploy', 'redeploy', 'redeploy', 'reset', 'silence', 'crash'] as const

export type UntidyEpisode = (typeof UNTIDY_EPISODES)[number]
export type WorkerFault = (typeof WORKER_FAULTS)[number]
export type Episode =
  | WorkerFault
  | (typeof BROKER_FAULTS)[number]
  | (typeof GLOBAL_CHANGES)[number]
  | 'kill-during-restore'
  | 'cut-during-commit'
  | 'upgrade'
  | 'outage'
  | 'grow-input'
  | 'restore'
  | 'undelete'
  | 'undelete-global'
  | 'undelete-repartition'
  | 'undelete-after-creation'
  | 'undelete-after-restart'
  | 'full-disk'
  | 'return-after-weeks'

/** A stream processing application, its workers, and what happens to them. */
export interface StreamsPlan {
  readonly seed: number
  readonly theme: Theme
  /** A regular expression that the text of the random program must match. */
  readonly pattern: string
  readonly guarantee: 'exactlyOnce' | 'atLeastOnce'
  readonly idleMs: number
  /** How far the event times of streams are out of order. */
  readonly lateMs: number
  readonly hasGlobalTables: boolean
  readonly isRepartitioned: boolean
  /** The disk number of each worker. Workers with the same number share a state directory. */
  readonly disks: readonly number[]
  readonly standbys: number
  readonly hasSnapshots: boolean
  readonly sessionTimeoutMs: number
  readonly errorsPer1000: number
  readonly episodes: readonly Episode[]
  /** If set, an audited program goes through these episodes instead. See `UntidyWorld`. */
  readonly untidy?: readonly UntidyEpisode[]
}

type Theme = keyof typeof THEMES

const THEMES = {
  faults: () => ({}),
  'foreign keys': () => ({ pattern: 'by key in value' }),
  standbys: (draw: Draw) => ({
    standbys: 1,
    disks: [0, 1],
    episodes: drawEpisodes(draw, ['close-client', 'close-client', 'power-cut', 'pause'], 4),
  }),
  'global tables': (draw: Draw) => ({
    hasGlobalTables: true,
    episodes: [draw.pick(GLOBAL_CHANGES), draw.pick(WORKER_FAULTS), draw.pick(GLOBAL_CHANGES)],
  }),
  'added partitions': (draw: Draw) => ({
    isRepartitioned: true,
    pattern: 'repartition',
    episodes: drawEpisodes(draw, WORKER_FAULTS, 2).toSpliced(1, 0, 'grow-input'),
  }),
  // The idle timeout is enabled only in this theme, which has no worker faults. With worker faults, a partition could
  // be marked idle while its task is down, and the partition's records would then count as late.
  outage: (draw: Draw) => ({
    idleMs: 6_000,
    pattern: 'keyBy.*window',
    sessionTimeoutMs: draw.pick([3_000, 30_000]),
    episodes: ['outage' as const],
  }),
  restore: (draw: Draw) => ({ episodes: drawEpisodes(draw, WORKER_FAULTS, 2).toSpliced(1, 0, 'restore') }),
}

/** The kinds of plan that consecutive seeds cycle through. */
export const THEME_NAMES = Object.keys(THEMES) as readonly Theme[]

export function drawStreams(seed: number, draw: Draw): StreamsPlan {
  const theme = THEME_NAMES[seed % THEME_NAMES.length] as Theme
  const plan: StreamsPlan = {
    seed,
    theme,
    pattern: '',
    guarantee: draw.chance(65) ? 'exactlyOnce' : 'atLeastOnce',
    idleMs: 3_600_000,
    lateMs: draw.pick([0, 20_000]),
    hasGlobalTables: draw.chance(25),
    isRepartitioned: false,
    disks: draw.chance(75) ? [0, 1] : [0, 1, draw.between(1, 2)],
    standbys: draw.between(0, 1),
    hasSnapshots: draw.chance(50),
    sessionTimeoutMs: 3_000,
    episodes: drawEpisodes(draw, [...WORKER_FAULTS, ...BROKER_FAULTS, 'kill-during-restore'], 4),
    errorsPer1000: draw.pick([0, 0, 10, 40]),
    ...THEMES[theme](draw),
  }
  if (Math.floor(seed / THEME_NAMES.length) % 8 === 4) return { ...plan, ...LOSSES[theme] }
  if (Math.floor(seed / THEME_NAMES.length) % 8 === 7 && theme !== 'restore') {
    const untidy = Array.from({ length: 6 }, () => draw.pick(UNTIDY_EPISODES))
    const idleMs = draw.pick([1_000, 2_000])
    return { ...plan, guarantee: 'exactlyOnce', sessionTimeoutMs: 3_000, idleMs, episodes: [], untidy }
  }
  if (theme === 'outage' || theme === 'global tables') return plan
  // Every fourth seed of a theme has rolling upgrades.
  const round = Math.floor(seed / THEME_NAMES.length) % 4
  const [first, second] = plan.episodes as [Episode, Episode]
  if (round === 2) return { ...plan, episodes: [first, 'upgrade', second, 'upgrade'] }
  return theme === 'foreign keys' ? { ...plan, episodes: plan.episodes.with(3, 'cut-during-commit') } : plan
}

function drawEpisodes(draw: Draw, kinds: readonly Episode[], length: number): Episode[] {
  return Array.from({ length }, () => draw.pick(kinds))
}
