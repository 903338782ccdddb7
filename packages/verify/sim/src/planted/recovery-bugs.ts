import { bug, type PlantedBug, rare } from './bug.ts'

const RECOVER = 'node/restore/src/recover'

/** Bugs in the recovery from one node, for the invariants of the scenario `recovery`. */
export const RECOVERY_BUGS: readonly PlantedBug[] = [
  bug('a recovery drops the logs that the metadata does not know', [
    `${RECOVER}/survivor-metadata.ts`,
    'if (known === undefined && (deleted.has(topicId) ||',
    'if (known === undefined && (true ||',
  ]),
  bug('a recovery reuses the offsets of lost records', [
    `${RECOVER}/recovery-plan.ts`,
    'Math.max(endOffset, savedEnd, own?.endOffset ?? 0) + gaps * RESTORE_OFFSET_GAP',
    'endOffset',
  ]),
  bug('a recovery ignores a majority that renews its lease', [
    `${RECOVER}/recovery-bucket.ts`,
    '!(await takeover.isSilent())',
    'false',
  ]),
  bug('a recovered cluster lets the former majority run', [
    'cluster/controller/src/controller.ts',
    'formerClusterIds(this.state.image).includes(hello.clusterId)',
    'false',
  ]),
  bug('a survivor acknowledges writes alone', [
    'cluster/metadata/src/configs/settings.ts',
    'recoveringNode(image) !== null',
    "image.configs({ kind: 'broker', name: '' }).has('restore.count')",
  ]),
].map((planted) => rare('recovery', planted))
