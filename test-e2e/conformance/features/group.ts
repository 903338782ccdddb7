import { Difference, eventually, expectTrue, expectEqual, expectRecords } from '../core/checks.ts'
import { type Adapter, ClientError } from '../core/adapter.ts'
import type { GroupProtocol, PlainRecord, ReadRecord } from '../core/operations.ts'
import { sampleRecords, type TestContext } from '../core/test-context.ts'
import type { Feature } from './feature.ts'

const PARTITIONS = 4
const COUNT = 25

/** The group of a test, and the records that its members have read. */
export class GroupTest {
  readonly group: string
  readonly topic: string
  /** The records of each member, in order. */
  readonly seen = new Map<string, ReadRecord[]>()
  private readonly context: TestContext
  private readonly protocol: GroupProtocol
  /** The client of each member. */
  private readonly clients = new Map<string, Adapter>()
  private readonly assigned = new Map<string, readonly number[] | null>()
  private readonly written = new Map<number, number>()
  /** Committed offsets. Records before them must not be read again. */
  private floor: Record<number, number> = {}

  constructor(context: TestContext, topic: string, protocol: GroupProtocol) {
    this.context = context
    this.topic = topic
    this.group = context.group
    this.protocol = protocol
  }

  async join(member: string, protocol = this.protocol): Promise<void> {
    this.seen.set(member, [])
    this.assigned.set(member, [])
    const client = protocol === 'consumer' ? this.context.newProtocolClient : this.context.adapter
    this.clients.set(member, client)
    await client.ask('join', { member, group: this.group, topic: this.topic, protocol })
  }

  async leave(member: string): Promise<void> {
    await this.client(member).ask('leave', { member })
    this.assigned.delete(member)
  }

  async write(label: string, count = COUNT): Promise<PlainRecord[]> {
    const records = sampleRecords(PARTITIONS, count, label)
    await this.context.reference.seed(this.topic, records)
    for (let partition = 0; partition < PARTITIONS; partition++)
      this.written.set(partition, (this.written.get(partition) ?? 0) + count)
    return records
  }

  /** Reads the new records of all members. */
  async pollAll(): Promise<void> {
    for (const member of this.assigned.keys()) {
      const { records, assigned } = await this.client(member).ask('poll', { member, timeoutMs: 200 })
      this.assigned.set(member, assigned)
      for (const record of records)
        expectTrue(
          record.offset >= (this.floor[record.partition] ?? 0),
          `${member} read ${record.partition}@${record.offset} again, although ${this.floor[record.partition]} was committed (OffsetCommit, OffsetFetch)`,
        )
      this.seen.get(member)?.push(...records)
    }
  }

  /** Waits until every partition has one owner and every member has a partition. */
  async shared(): Promise<void> {
    await eventually('an assignment of all partitions (JoinGroup, SyncGroup or ConsumerGroupHeartbeat)', async () => {
      await this.pollAll()
      const owners = [...this.assigned.values()]
      if (owners.includes(null)) return this.inferAssignment()
      const all = owners.flatMap((own) => own ?? []).sort((a, b) => a - b)
      if (owners.every((own) => own !== null && own.length > 0) && String(all) === String(partitions())) return true
      return `the members have ${JSON.stringify(Object.fromEntries(this.assigned))}`
    })
  }

  /**
   * Checks that every member has a partition, for clients that do not report their assignment. Writes a record to each
   * partition, and expects every member to read at least one record.
   */
  private async inferAssignment(): Promise<true | string> {
    const before = new Map([...this.seen].map(([member, records]) => [member, records.length]))
    await this.write('probe', 1)
    await this.readAll()
    const idle = [...this.assigned.keys()].filter((member) => this.records(member).length === before.get(member))
    return idle.length === 0 || `${idle.join(', ')} read nothing, although each partition had a new record`
  }

  /** Waits until the members have read all written records. */
  async readAll(): Promise<void> {
    await eventually('all written records (Fetch, OffsetFetch)', async () => {
      await this.pollAll()
      const offsets = new Set([...this.seen.values()].flat().map(({ partition, offset }) => `${partition}@${offset}`))
      const missing = partitions().flatMap((partition) =>
        Array.from({ length: this.written.get(partition) ?? 0 }, (_, offset) => `${partition}@${offset}`).filter(
          (name) => !offsets.has(name),
        ),
      )
      return missing.length === 0 || `${missing.length} records were not read, the first is ${missing[0]}`
    })
  }

  /** Commits until the group's offsets reach the partition ends. The committed records must not be read again. */
  async commitAll(): Promise<void> {
    let failure = ''
    await eventually('committed offsets for all records (OffsetCommit)', async () => {
      await this.pollAll()
      for (const member of this.assigned.keys()) {
        if (this.client(member) === this.context.adapter && this.context.limitations.alwaysCommits === true) continue
        const committed = this.client(member).ask('commit', { member })
        await committed.catch((error: unknown) => {
          // Retry the commit, because it fails during a rebalance.
          if (!(error instanceof ClientError)) throw error
          failure = error.message
        })
      }
      const committed = await this.context.reference.committed(this.group, this.topic, PARTITIONS)
      const ends = Object.fromEntries(this.written)
      if (JSON.stringify(committed) === JSON.stringify(ends)) return true
      return `committed ${JSON.stringify(committed)}, expected ${JSON.stringify(ends)}. ${failure}`
    })
    this.floor = Object.fromEntries(this.written)
  }

  /** Waits until the group has this type. */
  async becomes(type: GroupProtocol): Promise<void> {
    await eventually(`a group of the type ${type} (JoinGroup, ConsumerGroupHeartbeat, ListGroups)`, async () => {
      await this.pollAll()
      const now = await this.context.reference.groupType(this.group)
      return now === type || `it is ${now}`
    })
  }

  private client(member: string): Adapter {
    return this.clients.get(member) ?? this.context.adapter
  }

  /** Returns the records of a member, in order. */
  records(member: string): ReadRecord[] {
    return this.seen.get(member) ?? []
  }
}

function partitions(): number[] {
  return Array.from({ length: PARTITIONS }, (_, at) => at)
}

async function createGroup(context: TestContext, protocol: GroupProtocol): Promise<GroupTest> {
  return new GroupTest(context, await context.topic(PARTITIONS), protocol)
}

async function consumesAlone(context: TestContext): Promise<void> {
  const group = await createGroup(context, 'classic')
  const before = await group.write('before')
  await group.join('only')
  await group.readAll()
  const after = await group.write('after')
  await group.readAll()
  expectRecords('read by the only member', group.records('only'), [...before, ...after])
  await group.leave('only')
}

async function rebalances(context: TestContext, protocol: GroupProtocol): Promise<void> {
  const group = await createGroup(context, protocol)
  await group.write('alone')
  await group.join('stays')
  await group.readAll()
  await group.commitAll()
  await group.join('goes')
  await group.write('meanwhile', 5)
  await group.shared()
  await group.write('shared')
  await group.readAll()
  await group.commitAll()
  expectTrue(group.records('goes').length > 0, 'the second member read nothing')
  await group.write('uncommitted', 5)
  await group.readAll()
  await group.leave('goes')
  await group.write('alone again')
  await group.readAll()
  await group.shared()
  await group.commitAll()
  await group.leave('stays')
}

async function resumes(context: TestContext, protocol: GroupProtocol): Promise<void> {
  const group = await createGroup(context, protocol)
  await group.write('committed')
  await group.join('first')
  await group.readAll()
  await group.commitAll()
  let rest: PlainRecord[] = []
  if (context.limitations.alwaysCommits !== true) {
    // These records are read but not committed, so the next member must read them again.
    rest = await group.write('uncommitted', 5)
    await group.readAll()
  }
  await group.leave('first')
  rest = [...rest, ...(await group.write('while nobody was there', 5))]
  await group.join('second')
  await eventually('records after the committed offset (OffsetFetch, Fetch)', async () => {
    await group.pollAll()
    const count = group.records('second').length
    return count >= rest.length || `the second member read ${count} of ${rest.length} records`
  })
  const start = Object.fromEntries(partitions().map((partition) => [partition, COUNT]))
  expectRecords('read on after the commit', group.records('second'), rest, start)
  await group.commitAll()
  await group.leave('second')
}

/**
 * Starts a group with the protocol `stays`. A member with the other protocol then joins and leaves. Checks the group's
 * type at each stage.
 */
async function migrates(context: TestContext, stays: GroupProtocol): Promise<void> {
  const goes = stays === 'classic' ? 'consumer' : 'classic'
  const group = await createGroup(context, stays)
  await group.write('alone')
  await group.join('stays')
  await group.readAll()
  await group.commitAll()
  await group.becomes(stays)
  await group.join('goes', goes)
  await group.write('meanwhile', 5)
  await group.shared()
  await group.becomes('consumer')
  await group.write('shared')
  await group.readAll()
  await group.commitAll()
  expectTrue(group.records('goes').length > 0, `the member of the ${goes} protocol read nothing`)
  await group.leave('goes')
  await group.write('alone again')
  await group.readAll()
  await group.shared()
  await group.commitAll()
  await group.becomes(stays)
  await group.leave('stays')
}

export const groupFeatures: readonly Feature[] = [
  {
    name: 'consume-group',
    shows: 'one member of a group reads everything from the earliest offset, once',
    run: consumesAlone,
  },
  {
    name: 'rebalance',
    shows:
      'a member joins and leaves: all partitions are assigned, no record is skipped, no committed record is repeated',
    run: (context) => rebalances(context, 'classic'),
  },
  {
    name: 'commit-resume',
    shows: 'the next member continues at the committed offsets',
    run: (context) => resumes(context, 'classic'),
  },
  {
    name: 'consumer-protocol',
    shows: 'like rebalance, with group.protocol=consumer (KIP-848)',
    run: (context) => rebalances(context, 'consumer'),
  },
  {
    name: 'consumer-protocol-resume',
    shows: 'like commit-resume, with group.protocol=consumer (KIP-848)',
    run: (context) => resumes(context, 'consumer'),
  },
  {
    name: 'group-migration',
    shows:
      'a member with group.protocol=consumer joins and leaves a classic group: its type changes, and no record is lost',
    mixesProtocols: true,
    run: (context) => migrates(context, 'classic'),
  },
  {
    name: 'group-mixed',
    shows: 'a classic member joins and leaves a group of the consumer protocol: both read, and no record is lost',
    mixesProtocols: true,
    run: (context) => migrates(context, 'consumer'),
  },
  { name: 'admin-groups', shows: 'groups are listed, described and deleted', run: administersGroups },
]

async function administersGroups(context: TestContext): Promise<void> {
  const group = await createGroup(context, 'classic')
  const name = { group: group.group }
  await group.write('some')
  await group.join('only')
  await group.readAll()
  await group.commitAll()
  const { groups } = await context.ask('listGroups', {})
  expectTrue(groups.includes(group.group), `ListGroups does not include ${group.group}`)
  const stable = await context.ask('describeGroup', name)
  expectEqual(
    'description of a group with a member',
    { ...stable, state: stable.state.toLowerCase() },
    { state: 'stable', members: 1 },
  )
  const { offsets } = await context.ask('groupOffsets', { ...name, topic: group.topic })
  expectEqual('OffsetFetch', sorted(offsets), sorted(await context.reference.ends(group.topic, PARTITIONS)))
  const early = await context.ask('deleteGroup', name).then(
    () => true,
    () => false,
  )
  if (early) throw new Difference('DeleteGroups deleted a group that has a member')
  await group.leave('only')
  await eventually('an empty group after its last member left (LeaveGroup, DescribeGroups)', async () => {
    const { state } = await context.ask('describeGroup', name)
    return state.toLowerCase() === 'empty' || `its state is ${state}`
  })
  await context.ask('deleteGroup', name)
  const after = await context.ask('listGroups', {})
  expectTrue(!after.groups.includes(group.group), 'ListGroups still has the group after DeleteGroups')
}

function sorted(offsets: Readonly<Record<string, number>>): [string, number][] {
  return Object.entries(offsets).sort(([a], [b]) => Number(a) - Number(b))
}
