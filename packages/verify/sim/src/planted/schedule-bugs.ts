import { bug, type PlantedBug, rare } from './bug.ts'

const CLAIM = 'services/scheduler/src/claim.ts'
const DISPATCHER = 'services/scheduler/src/dispatcher.ts'
const INDEX = 'services/scheduler/src/schedule-index.ts'
const LOG = 'services/scheduler/src/schedule-log.ts'

/** Bugs in delayed delivery, for the invariants of the scenario `schedules`. */
export const SCHEDULE_BUGS: readonly PlantedBug[] = [
  bug('a scheduler trusts the clock of its own machine', [
    'cluster/broker/src/clock/trusted-clock.ts',
    'this.trust.reached(this.sample())',
    'this.sample().wallMs',
  ]),
  bug('a claim does not wait for the index', [CLAIM, 'await log.reach(first, CATCH_UP_MS)', '']),
  bug('a claim does not notice a replacement', [
    CLAIM,
    'index.get(waiting.key)?.offset !== waiting.offset',
    'index.get(waiting.key) === null',
  ]),
  bug('the tombstones of delivered records are outside the transaction', [
    DISPATCHER,
    'await claim(transaction, this.log,',
    'await claim(this.deps.client.producer({ lingerMs: 0, batchBytes: 512 << 10, deliveryTimeoutMs: 10_000 }), this.log,',
  ]),
  bug('scheduled records are delivered outside the transaction', [
    DISPATCHER,
    'transaction.sendAll(records, { compression })',
    'this.deps.client.producer({ lingerMs: 0, batchBytes: 512 << 10, deliveryTimeoutMs: 10_000 }).sendAll(records, { compression })',
  ]),
  // Changing this default affects only the scheduler, because the checker's consumer does not rely on it.
  bug('a schedule topic is read uncommitted', [
    'sdk/client/src/consumer/options.ts',
    'committedOnly: true',
    'committedOnly: false',
  ]),
  bug('scheduled records with one due time are not ordered by offset', [
    INDEX,
    'a.dueMs - b.dueMs || a.offset - b.offset',
    'a.dueMs - b.dueMs',
  ]),
  bug('a replacement keeps the old due time', [
    LOG,
    'const dueMs = dueTime(record)',
    'const dueMs = this.index.get(key)?.dueMs ?? dueTime(record)',
  ]),
  bug('a cancellation has another key than its scheduled record', [
    'sdk/client/src/producer/scheduling.ts',
    'return { ...common, value: null }',
    'return { ...common, key: Buffer.from(`${target.name}/${id}`), value: null }',
  ]),
  bug('the dead letter of a scheduled record is dropped', [
    DISPATCHER,
    'outgoing.map(({ record }) => record)',
    'outgoing.filter(({ isDeadLetter }) => !isDeadLetter).map(({ record }) => record)',
  ]),
  bug('a scheduled record loses its partition', [
    'services/scheduler/src/routing.ts',
    'scheduled.partition ?? (key === null',
    '(key === null',
  ]),
].map((planted) => rare('schedules', planted))
