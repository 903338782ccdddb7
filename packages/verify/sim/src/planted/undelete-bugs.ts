import { bug, type PlantedBug, rare } from './bug.ts'

const UNDELETE = 'node/restore/src/undelete/undelete.ts'
const POSITIONS = 'node/restore/src/undelete/undelete-positions.ts'

/** Restricts the search to the `undeletes` plans whose description contains `text`. */
const withAccident = (text: string, planted: PlantedBug): PlantedBug => rare(['undeletes', text], planted)

/** Bugs in deletions and undeletes, for the invariants of the scenario `undeletes`. */
export const UNDELETE_BUGS: readonly PlantedBug[] = [
  withAccident(
    '"plain","accidents":[{"isSafe":true',
    bug('a topic accepts records during its last restore point', [
      'cluster/broker/src/replicas/leader-appends.ts',
      "replica.settings.closure === 'deleting' && !isControl(batch, 0)",
      'false',
    ]),
  ),
  withAccident(
    '"isSafe":false',
    bug('an undelete ignores the offsets that were committed after the point', [
      POSITIONS,
      'own === null && isAfterPoint',
      'isAfterPoint',
    ]),
  ),
  rare(
    'undeletes',
    bug('an undelete starts queues at the beginning', [
      UNDELETE,
      'leaderEpoch: leaderEpoch - 1',
      'leaderEpoch: leaderEpoch - 1, startOffset: 0',
    ]),
  ),
  withAccident(
    '"plain","accidents":[{"isSafe":true',
    bug('an undelete leaves the schedule out', [
      'node/restore/src/undelete/undelete-plan.ts',
      '[topic, ...missingCompanions(image, source)]',
      '[topic]',
    ]),
  ),
  withAccident(
    '"tiered"',
    bug('an undelete leaves the remote tier out', [
      'node/restore/src/restore/restore-point-plan.ts',
      'Math.max(saved.startOffset, log.startOffset)',
      'Math.max(saved.endOffset, log.startOffset)',
    ]),
  ),
  withAccident(
    '"tiered","accidents":[{"isSafe":false',
    bug('an undelete commits the transactions that were aborted', [
      POSITIONS,
      "OUTCOMES.get(state.status) ?? 'abort'",
      "OUTCOMES.get(state.status) ?? 'commit'",
    ]),
  ),
  withAccident(
    '"kill":"before"',
    bug('a broker that has missed a deletion keeps its old log', [
      'cluster/broker/src/replicas/replica-set.ts',
      'epoch >= topicIncarnation(image, topicId)',
      'true',
    ]),
  ),
  withAccident(
    '"isSafe":false',
    bug('an undelete calls every restore point complete', [
      UNDELETE,
      'lastPoint !== null && lastPoint <= point.key',
      'true',
    ]),
  ),
  withAccident(
    '"isReused":true',
    bug('an undelete restores the offsets of another topic with the name', [
      POSITIONS,
      "[topicId, ZERO_UUID].includes(record.value?.topicId ?? '')",
      'true',
    ]),
  ),
]
