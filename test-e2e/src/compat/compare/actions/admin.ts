import {
  ConsumerGroupDescribeApi,
  DeleteGroupsApi,
  DescribeGroupsApi,
  DescribeProducersApi,
  DescribeTransactionsApi,
  ListGroupsApi,
  ListTransactionsApi,
} from '@millrace/protocol'
import { action, type Action } from '../action.ts'
import type { Fixture } from '../scene.ts'
import { sizeOf } from './consumer-group.ts'

const describeGroup = action({ version: [6, 6, 5, 0] }, (fixture, { version }) =>
  fixture.ask(DescribeGroupsApi, version, { groups: [fixture.group], includeAuthorizedOperations: false }),
)

const describeConsumerGroup = action({ version: [1, 0] }, async (fixture, { version }) => {
  const request = { groupIds: [fixture.group], includeAuthorizedOperations: false }
  const { groups } = await fixture.ask(ConsumerGroupDescribeApi, version, request)
  return groups.map(({ members, ...group }) => ({
    ...group,
    members: members.map(({ assignment, targetAssignment, ...member }) => ({
      ...member,
      assignment: sizeOf(assignment.topicPartitions),
      targetAssignment: sizeOf(targetAssignment.topicPartitions),
    })),
  }))
})

const listGroups = action(
  { version: [5, 5, 4, 3], state: ['', '', 'Stable', 'Empty', 'stable'], type: ['', '', 'classic', 'consumer'] },
  async (fixture, { version, state, type }) => {
    const request = {
      statesFilter: state === '' || version < 4 ? [] : [state],
      typesFilter: type === '' || version < 5 ? [] : [type],
    }
    const answers = await everywhere(fixture, (port) => fixture.ask(ListGroupsApi, version, request, { to: { port } }))
    // Ignore the groups of other sequences that run concurrently.
    return answers.flatMap(({ groups }) => groups.filter(({ groupId }) => groupId === fixture.group))
  },
)

const deleteGroup = action({ group: ['own', 'own', 'own', 'missing'] }, (fixture, { group }) => {
  const name = group === 'own' ? fixture.group : fixture.nameOf('missing')
  return fixture.ask(DeleteGroupsApi, 2, { groupsNames: [name] }, { to: { group: name } })
})

const describeTransaction = action({ id: ['own', 'own', 'own', 'missing'] }, (fixture, { id }) => {
  const transactionalId = id === 'own' ? fixture.transactionalId : fixture.nameOf('missing')
  return fixture.ask(DescribeTransactionsApi, 0, { transactionalIds: [transactionalId] }, { to: { transactionalId } })
})

const listTransactions = action(
  {
    version: [2, 1, 0],
    state: ['', '', 'Ongoing', 'Empty', 'CompleteCommit', 'unknown'],
    pattern: [null, null, 'own', 'other'],
  },
  async (fixture, { version, state, pattern }) => {
    const own = fixture.transactionalId
    const request = {
      stateFilters: state === '' ? [] : [state],
      producerIdFilters: [],
      durationFilter: -1,
      transactionalIdPattern: version < 2 || pattern === null ? null : pattern === 'own' ? `.*${own}` : `${own}.+`,
    }
    const answers = await everywhere(fixture, (port) =>
      fixture.ask(ListTransactionsApi, version, request, { to: { port } }),
    )
    return answers.map(({ transactionStates, ...rest }) => ({
      ...rest,
      transactionStates: transactionStates.filter(({ transactionalId }) => transactionalId === own),
    }))
  },
)

const describeProducers = action({ partition: ['t/0', 't/0', 't/1', 'u/0', 't/9'] }, (fixture, { partition }) => {
  const [topic = '', index] = partition.split('/')
  const name = fixture.nameOf(topic)
  const topics = [{ name, partitionIndexes: [Number(index)] }]
  return fixture.ask(DescribeProducersApi, 0, { topics }, { to: { topic: name, partition: Number(index) } })
})

export const ADMIN: Readonly<Record<string, Action>> = {
  describeGroup,
  describeConsumerGroup,
  listGroups,
  deleteGroup,
  describeTransaction,
  listTransactions,
  describeProducers,
}

function everywhere<R>({ ports }: Fixture, ask: (port: number) => Promise<R>): Promise<R[]> {
  return Promise.all(ports.map(ask))
}
