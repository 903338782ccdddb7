import { bug, type PlantedBug, rare } from './bug.ts'

const CLIENT = 'sdk/client/src'
const RUNNER = 'sdk/kafkajs/src/consumer/runner.ts'
const PROTOCOL = `${CLIENT}/group/membership/consumer-protocol.ts`

/** Bugs that the scenarios `kafkajs` and `services` must find. */
export const SERVICE_BUGS: readonly PlantedBug[] = [
  ...[
    bug('a client ignores its throttle time', [`${CLIENT}/cluster/throttle.ts`, 'throttleTimeMs > 0', 'false']),
    bug('a seek during a rebalance waits for the next assignment', [
      RUNNER,
      'this.isRebalancing = true',
      'this.isRebalancing = true; this.controls.setAssignment([])',
    ]),
    bug('a new member does not learn which partitions were added', [
      `${CLIENT}/group/offsets/group-start.ts`,
      'if (partitions === Infinity) return {}',
      'return {}',
    ]),
  ].map((planted) => rare('kafkajs', planted)),
  rare(
    ['kafkajs', '"hasFaults":false'],
    bug('a KafkaJS consumer does not commit where it started', [RUNNER, "from(topic) === 'latest'", 'false']),
  ),
  rare(
    ['services', '"kind":"run"'],
    bug(
      'a member does not acknowledge the revocation of a partition that it has not started',
      [PROTOCOL, '{ claimed: owned }', '{ owned }'],
      [PROTOCOL, 'if (assignment !== null)', 'if (false)'],
    ),
  ),
  rare(
    ['services', '"kind":"run"'],
    bug('a handler is retried without a warning', [
      `${CLIENT}/group/handling/failure-log.ts`,
      'cluster.warn(',
      'if (false) cluster.warn(',
    ]),
  ),
  rare(
    ['services', '"kind":"queue"'],
    bug("a job is retried with its handler's modifications", [
      `${CLIENT}/queue/attempts.ts`,
      'this.backups.restore(backup)',
      '',
    ]),
  ),
  rare(
    ['services', '"kind":"transactions"'],
    bug('a skipped record that moves fails the next transaction', [
      `${CLIENT}/group/group-partitions.ts`,
      'delivered > firstUncommitted.offset',
      'true',
    ]),
  ),
]
