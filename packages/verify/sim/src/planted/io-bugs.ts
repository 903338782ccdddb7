import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in how competing I/O shares a disk. They show only if the simulated disk has a limited speed. */
export const IO_BUGS: readonly PlantedBug[] = [
  rare(
    'busy-disks',
    bug('the bytes in flight to a disk are not limited', [
      'cluster/storage/src/disk/io-queues.ts',
      'if (own.weight === 0) return Infinity',
      'if (own.weight >= 0) return Infinity',
    ]),
  ),
  rare(
    ['busy-disks', 'replay, compaction; 6 partitions'],
    bug('compaction waits until no consumer reads', [
      'cluster/storage/src/disk/io-queues.ts',
      'if (queue.waiting.length === 0) continue',
      "if (queue.waiting.length === 0 || (queue === this.#queue('compaction') && this.#queue('read').calls > 0)) continue",
    ]),
  ),
]
