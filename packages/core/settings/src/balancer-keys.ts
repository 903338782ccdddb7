import { boolean, type Declared, int, list, long } from './value-rules.ts'

/**
 * The settings of automatic balancing. A cluster-wide value takes precedence over the active controller's configuration
 * file.
 */
export const BALANCER_KEYS: Readonly<Record<string, Declared>> = {
  'auto.balance.enable': [
    boolean,
    'false',
    'Enables automatic balancing: the controller evens out replicas and leaders across brokers, and replaces the replicas of lost brokers. The auto.balance settings are cluster-wide; in server.properties, only those of the active controller apply.',
    'dynamic',
  ],
  'auto.balance.bytes.per.second': [
    long({ min: 1 }),
    '33554432',
    'The maximum rate at which each broker sends, and at which it receives, data for automatic balancing. It must exceed the write rate of the partitions that are being moved.',
    'dynamic',
  ],
  'auto.balance.delay.ms': [
    long({ min: 0 }),
    '60000',
    'How long automatic balancing waits after a broker has started or stopped, or after a manual reassignment, before it evens out the cluster. Also how long a move waits for a target broker that is down.',
    'dynamic',
  ],
  'auto.balance.disk.min.gap.bytes': [
    long({ min: 0 }),
    '1073741824',
    'Automatic balancing moves replicas between two log directories of a broker only if one has at least this much more data than the other, adjusted for the sizes of their disks.',
    'dynamic',
  ],
  'auto.balance.excluded.topics': [list, '', 'The topics whose partitions automatic balancing never moves.', 'dynamic'],
  'auto.balance.max.down.brokers': [
    int({ min: 0 }),
    '2',
    'Automatic balancing starts no moves while more brokers with replicas than this are down, or while a whole rack of several brokers is down.',
    'dynamic',
  ],
  'auto.balance.max.moves': [
    int({ min: 1, max: 1000 }),
    '10',
    'The maximum number of partitions that automatic balancing copies at the same time.',
    'dynamic',
  ],
  'auto.balance.replace.after.ms': [
    long({ min: -1 }),
    '1800000',
    'How long a broker must be down before automatic balancing rebuilds its replicas on other brokers. -1 means never.',
    'dynamic',
  ],
}
