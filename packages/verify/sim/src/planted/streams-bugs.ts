import { bug, type PlantedBug, rare } from './bug.ts'

const RUN = 'sdk/streams/src/run'
const GLOBAL = `${RUN}/state/global-tables.ts`

/** Restricts a bug to the plans of the scenario `streams` whose description has this text. */
function shownBy(text: string, ...parameters: Parameters<typeof bug>): PlantedBug {
  return rare(['streams', text], bug(...parameters))
}

/** Bugs in the runtime of stream processing. */
export const STREAMS_BUGS: readonly PlantedBug[] = [
  shownBy('outage', 'an outage of the brokers counts as idle time', [
    `${RUN}/outage-watch.ts`,
    'this.clock.now() - this.seenAt <= this.recoveryMs',
    'false',
  ]),
  shownBy('"power-cut"', 'local state that has lost writes is trusted', [
    `${RUN}/state/write-chain.ts`,
    'first === 0 && entries.length <= 2',
    'true',
  ]),
  shownBy('global tables', 'a global table is not loaded in timestamp order', [
    `${RUN}/input/merge-order.ts`,
    'isFree === isBestFree ? time >= bestTime : isBestFree',
    'best !== undefined',
  ]),
  shownBy(
    'grow-global-during-load',
    'a global table that grew during its load is followed in fetch order',
    [GLOBAL, 'const backlogs = await this.catchUp()', 'const backlogs = await this.catchUp(this.isLoaded)'],
    [GLOBAL, 'private async catchUp()', 'private async catchUp(isFirst = false)'],
    [
      GLOBAL,
      'readMerged(this.deps, backlogs, signal)',
      `isFirst
      ? this.deps.client.consumer({ assign: backlogs.map(({ assignment }) => assignment), until: 'end' }).batches()
      : readMerged(this.deps, backlogs, signal)`,
    ],
  ),
  shownBy('grow-global-during-load', 'a global table misses a growth before it has its end offsets', [
    GLOBAL,
    'latest?.partitions.length !== partitions.length',
    'false',
  ]),
  shownBy('grow-global-during-load', 'an interrupted global table rewinds only its former partitions', [
    GLOBAL,
    'compared[at] ?? earliest[at]',
    'compared[at] ?? this.state.position.offsets[name] ?? earliest[at]',
  ]),
  shownBy('grow-global"', 'a global table keeps the values that it applied while keys were moving', [
    GLOBAL,
    'compared[0] !== undefined',
    'false',
  ]),
  shownBy('cut-for-days', 'a global table continues after days without its topic', [
    GLOBAL,
    'isTooOld(comparedAt, this.deps.world.wallMs(), retentionMs)',
    'false',
  ]),
  shownBy('recreate-global', 'a global topic that was recreated with fewer partitions grows unnoticed', [
    `${RUN}/worker.ts`,
    'this.globals?.partitionCount(topic) ?? Infinity',
    'Infinity',
  ]),
  shownBy('"theme":"standbys"', 'a standby whose client is closed skips the rest of its changelog', [
    `${RUN}/state/restore.ts`,
    'if (next < end) checkReached(consumer, topic, end)',
    '',
  ]),
  shownBy('added partitions', 'a task awaits markers from a partition that does not exist', [
    `${RUN}/tasks/task-loop.ts`,
    'Object.fromEntries(progress.offsets.map(({ topic }) => [topic, writers[topic] ?? []]))',
    'writers',
  ]),
  shownBy('"restore"', 'local state from before a restore of the cluster is kept', [
    `${RUN}/state/task-state.ts`,
    'predatesRestore(state.position, restores)',
    'false',
  ]),
  shownBy('cut-during-commit', 'a lost task leaves its requests in the network', [
    `${RUN}/commit/outputs.ts`,
    'void this.producer.close({ timeoutMs: 0 })',
    'undefined',
  ]),
  shownBy('undelete-after-restart', 'only the first changelog of a step is checked for a deletion', [
    `${RUN}/resume/resume.ts`,
    'isKept(3)',
    'true',
  ]),
  shownBy('undelete-after-creation', 'a running task commits to a recreated changelog', [
    `${RUN}/tasks/task-runner.ts`,
    'checkSameTopics(client, topicIds, sent)',
    'void sent',
  ]),
  shownBy('undelete-repartition', 'a worker re-creates a deleted repartition topic', [
    `${RUN}/topics.ts`,
    'await checkNotDeleted(client, stored, missing)',
    'await createTopics(client, missing.splice(0))',
  ]),
  shownBy('undelete-global', 'a global table keeps its offsets in an undeleted topic', [
    GLOBAL,
    'undeleteCount(described)',
    '0',
  ]),
]
