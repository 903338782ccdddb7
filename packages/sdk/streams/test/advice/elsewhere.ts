/** For each piece of advice that another test follows, the beginning of that test's name. */
export const FOLLOWED_ELSEWHERE: Readonly<Record<string, string>> = {
  'Rename X and the stateful steps after it': 'a released join that misses rows is reported until it is renamed',
  'Rename the application, and run it with strictGuards': 'leaves state per partition if producers choose the',
  'For exact results, process the input again': 'does not make many tasks read all partitions for a stray record',
  'To process these records apart from the state': 'does not make many tasks read all partitions for a stray record',
  'Stop the workers that run an earlier release': 'waits for the workers of an earlier release to stop',
  'Restart the worker, which stores the topology again.': 'continues after a restart if its topology was deleted',
  'Or X': 'an upgraded application equals a recomputed one, or is refused',
  'First run the unchanged application with this release': 'tables of the last release follow random upgrades',
  'First run this release of the library with the previous schema': 'state of an earlier release follows a rename',
  'Keep the previous key schema.': 'refuses a key schema under which stored keys would not be found',
  'Check the module that exports the application.': 'refuses a schema only while a stored value does not fit it',
  'Set a `timeout` on `mapAsync` or `predict`.': 'a call without an answer fails after its timeout',
  'Restore the cluster from its backup': '%s: running workers and standbys return to the restore point',
  'Start the brokers that host it.': 'counts each record once while brokers are killed',
  'To continue with the incomplete state': 'a task refuses a changelog that has lost records, until the operator',
  'To continue without the lost state': 'refuses to continue with empty state if the backup lacks the internal topics',
  'To get the old topic back': 'a worker continues when %s is undeleted',
  'If the new one is a copy with the same offsets': 'the advice for an input that was replaced by its copy',
  'Only if all its records are new': 'keeps its state on a new disk when its only input is recreated',
  'Rename each step that gives its name to X.': 'refuses to replay the history into a window until its repartition',
  'Also rename X again': 'refuses to replay the history into a window until its repartition',
  'Stop the workers on the source cluster': 'a streams application continues its counts through two migrations',
  'Pass each worker its own URL': 'answers queries by key and range, also for windows',
  'Find the owner with `worker.locate`': 'answers queries by key and range, also for windows',
  'Retry in a moment': 'iterating entries survives a task restart',
  'Close the worker before its client.': 'a standby replica whose client is closed does not skip the rest',
  'Check that the disk has free space': 'stops when its disk is full, and continues when there is space',
  'Then restart the worker': 'stops when its disk is full, and continues when there is space',
  'If an earlier release wrote it': 'only the option says whether bytes begin with their length',
  'Check the credentials:': 'reads, keeps and writes values with schemas, and warns while the registry responds',
  'Ask an administrator': 'reads, keeps and writes values with schemas, and warns while the registry responds',
  'Retry later, and check the registry log.': 'reads, keeps and writes values with schemas, and warns while',
  'Check the registry, or raise requestTimeoutMs.': 'the next URL is tried if a registry does not respond',
  'Check that the registry is running': 'a failure is not cached: the next record tries again',
  'Pass the CA of the registry': 'the registry is verified with the CA of the cluster',
}

/** The sentences that name no steps after which a result could be checked. */
export const NO_RECOVERY: readonly string[] = [
  'Drafts before 4 are not supported.',
  'Check whether one of their subjects was deleted permanently and recreated.',
  'Undo that change of the schema.',
]

/** The advice whose errors are tested, but which no test follows from that error. Do not add to this list. */
export const NOT_FOLLOWED: readonly string[] = [
  'Restore it from a backup that has its records.',
  'Otherwise create the inputs and restart the worker.',
  'To start over, delete the group and all internal topics.',
  'Delete X',
  'If no application uses X, delete it.',
  'Read the entries again.',
]
