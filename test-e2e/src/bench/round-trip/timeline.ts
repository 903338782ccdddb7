import { median } from '../../harness/cluster/members/pauses.ts'

export interface Interval {
  readonly startUs: number
  readonly endUs: number
}

/** Something that a node did. Node 0 is the leader. */
export interface Span extends Interval {
  readonly node: number
  readonly kind: 'turn' | 'receive' | 'send' | 'disk'
}

/** One round trip. Its times count from the client's send. */
export interface Timeline {
  readonly totalUs: number
  readonly spans: readonly Span[]
}

/** Each is the start or the end of the first or the last span of a kind. */
export const MILESTONES = [
  { title: 'The leader has read the request', isLeader: true, kind: 'receive', at: 0, edge: 'endUs' },
  { title: 'It sends to the first follower', isLeader: true, kind: 'send', at: 0, edge: 'startUs' },
  { title: 'Its own write starts', isLeader: true, kind: 'disk', at: 0, edge: 'startUs' },
  { title: 'The last follower has read the record', isLeader: false, kind: 'receive', at: -1, edge: 'endUs' },
  { title: 'Its write starts', isLeader: false, kind: 'disk', at: -1, edge: 'startUs' },
  { title: 'Its write ends', isLeader: false, kind: 'disk', at: -1, edge: 'endUs' },
  { title: 'The last acknowledgment is sent', isLeader: false, kind: 'send', at: -1, edge: 'startUs' },
  { title: 'The leader responds', isLeader: true, kind: 'send', at: -1, edge: 'startUs' },
] as const

export interface Summary {
  /** The medians, in the order of {@link MILESTONES}. */
  readonly milestonesUs: readonly number[]
  /** The median number of event loop turns, on all nodes together. */
  readonly turns: number
  /** The round trip whose milestones are closest to the medians. */
  readonly typical: Timeline
}

export function summarize(trips: readonly Interval[], spans: readonly Span[]): Summary {
  const complete = trips
    .map((trip) => cut(trip, spans))
    .map((timeline) => ({ timeline, times: [...milestones(timeline), timeline.totalUs] }))
    .filter(({ times }) => !times.includes(NaN))
  if (complete[0] === undefined) throw new Error('the trace has no complete round trip')
  const medians = complete[0].times.map((_, at) => median(complete.map(({ times }) => times[at] as number)))
  const distance = (times: readonly number[]): number => Math.hypot(...times.map((us, at) => us - (medians[at] ?? 0)))
  return {
    milestonesUs: medians.slice(0, MILESTONES.length),
    turns: median(complete.map(({ timeline }) => timeline.spans.filter(isNewTurn).length)),
    typical: complete.reduce((best, one) => (distance(one.times) < distance(best.times) ? one : best)).timeline,
  }
}

function isNewTurn({ kind, startUs }: Span): boolean {
  return kind === 'turn' && startUs > 0
}

/** A turn of the previous round trip may still be running, and delays this one. */
function cut(trip: Interval, spans: readonly Span[]): Timeline {
  const relative = (us: number): number => Math.round(Math.max(0, Math.min(us, trip.endUs) - trip.startUs))
  return {
    totalUs: relative(trip.endUs),
    spans: spans
      .filter(({ kind, startUs, endUs }) => (kind === 'turn' ? endUs : startUs) > trip.startUs && startUs < trip.endUs)
      .map((span) => ({ ...span, startUs: relative(span.startUs), endUs: relative(span.endUs) })),
  }
}

function milestones({ spans }: Timeline): number[] {
  return MILESTONES.map(
    ({ isLeader, kind, at, edge }) =>
      spans.filter((span) => span.kind === kind && (span.node === 0) === isLeader).at(at)?.[edge] ?? NaN,
  )
}
