/** A log directory that may give and take replicas. */
export interface PlannedDisk<R> {
  readonly capacityBytes: number
  /** The size of all its replicas. */
  readonly usedBytes: number
  /** What it can take before it is full. */
  readonly spareBytes: number
  readonly movable: readonly R[]
}

/** Two disks are even if the utilization of one is within this fraction of the other's. */
const TOLERANCE = 0.2
/** A move must close this fraction of the gap between two disks to be worth its leader epoch. */
const MIN_EFFECT = 0.0001

/**
 * Plans moves that even out the utilization of a broker's disks, the largest replicas first.
 *
 * A move closes a gap at most, and never reverses it. So each lowers the sum of squared utilizations, and no sequence of plans returns to
 * an earlier state. Sizes must change by more than the tolerance and `minGapBytes` before a replica can move back.
 */
export function planDiskMoves<R extends { readonly sizeBytes: number }, D>(
  disks: readonly (D & PlannedDisk<R>)[],
  { maxMoves, minGapBytes }: { readonly maxMoves: number; readonly minGapBytes: number },
): { readonly replica: R; readonly to: D }[] {
  const loads = disks.map((disk) => ({
    disk,
    usedBytes: disk.usedBytes,
    spareBytes: disk.spareBytes,
    movable: new Set(disk.movable),
  }))
  type Load = (typeof loads)[number]
  const utilization = ({ usedBytes, disk }: Load): number => usedBytes / disk.capacityBytes
  const choose = (from: Load, to: Load): R | null => {
    const gap = utilization(from) - utilization(to)
    const balancingBytes = gap / (1 / from.disk.capacityBytes + 1 / to.disk.capacityBytes)
    if (gap <= utilization(from) * TOLERANCE || 2 * balancingBytes < minGapBytes) return null
    const maxBytes = Math.min(Math.round(balancingBytes), to.spareBytes / 2)
    let best: R | null = null
    for (const replica of from.movable)
      if (replica.sizeBytes <= maxBytes && replica.sizeBytes > (best?.sizeBytes ?? balancingBytes * MIN_EFFECT))
        best = replica
    return best
  }
  const next = (): { replica: R; from: Load; to: Load } | null => {
    loads.sort((a, b) => utilization(a) - utilization(b))
    for (const from of loads.toReversed())
      for (const to of loads) {
        const replica = choose(from, to)
        if (replica !== null) return { replica, from, to }
      }
    return null
  }
  const moves: { replica: R; to: D }[] = []
  for (let move = next(); move !== null && moves.length < maxMoves; move = next()) {
    const { replica, from, to } = move
    from.movable.delete(replica)
    from.usedBytes -= replica.sizeBytes
    to.usedBytes += replica.sizeBytes
    to.spareBytes -= replica.sizeBytes
    moves.push({ replica, to: to.disk })
  }
  return moves
}
