import type { FirstRecord } from '@millrace/client'
import type { GroupLag } from '../node-groups.ts'
import type { GroupTrack, Place } from './group-track.ts'
import type { Reading } from './reading.ts'
import type { NodeEndpoints } from './traffic-reader.ts'

/** In one refresh. */
const MAX_PLACES = 500
const MAX_GROUPS = 20

interface Doubt {
  readonly track: GroupTrack
  readonly place: Place
}

/**
 * Transaction markers and aborted records can follow the offset of a group that is caught up. Only a fetch distinguishes them from records. Without
 * the Read permission, the group coordinator is queried, if it is a Millrace node.
 */
export async function findFirstRecords(
  { admin, limits, slices, world }: Reading,
  tracks: Iterable<GroupTrack>,
  nodes: NodeEndpoints | null,
): Promise<void> {
  const doubts: Doubt[] = []
  for (const track of tracks) {
    for (const place of track.doubtful(world.wallMs())) doubts.push({ track, place })
    await slices.pause()
  }
  const asked = doubts.sort((a, b) => a.place.lookAtMs - b.place.lookAtMs).slice(0, MAX_PLACES)
  const found = await admin.firstRecords(
    asked.map(({ place }) => place),
    limits,
  )
  const denied = new Set(asked.filter((_, at) => found[at]?.state === 'denied').map(({ track }) => track))
  const answers = [...denied]
    .slice(0, MAX_GROUPS)
    .map(async (track) => [track, await reportedOf(track, nodes)] as const)
  const reported = new Map(await Promise.all(answers))
  for (const [at, { track, place }] of asked.entries()) {
    // It is among the first at the next refresh.
    if (denied.has(track) && !reported.has(track)) continue
    const { offset, state } = found[at] as FirstRecord
    track.foundAt(place, { offset: Math.max(offset, firstIn(reported.get(track) ?? [], place)), state }, world.wallMs())
  }
}

/** Empty if the coordinator does not report it. */
async function reportedOf(
  { listing, roster }: GroupTrack,
  nodes: NodeEndpoints | null,
): Promise<GroupLag['partitions']> {
  if (nodes === null || roster === null) return []
  try {
    const body = await nodes.get(roster.coordinator, `/groups/${encodeURIComponent(listing.groupId)}`)
    return (JSON.parse(body) as { readonly partitions?: GroupLag['partitions'] }).partitions ?? []
  } catch {
    return []
  }
}

function firstIn(reported: GroupLag['partitions'], { topic, partition, committed }: Place): number {
  const same = reported.find((one) => one.topic === topic && one.partition === partition && one.offset === committed)
  return same === undefined || same.logEnd === null || same.lag === null ? committed : same.logEnd - same.lag
}
