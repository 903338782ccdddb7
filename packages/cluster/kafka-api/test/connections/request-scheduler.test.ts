import { DeleteGroupsApi, ListGroupsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { TURN_US } from '../../src/connections/request-scheduler.ts'
import { SLICE_US } from '../../src/connections/time-slicing.ts'
import { groupHarness } from '../fake-groups.ts'
import type { TestClient } from '../harness.ts'

const LIST = { statesFilter: [], typesFilter: [] }
const PER_TURN = TURN_US / 1000

/** Creates a node on which each call of the coordinator takes 1 ms, and a client with 50 connections to it. */
function busyNode() {
  const { world, groups, client, connect } = groupHarness()
  const flood = Array.from({ length: 50 }, connect)
  client.clientId = 'neighbor'
  for (const connection of [client, ...flood]) connection.ask(ListGroupsApi, 5, LIST)
  let calls = 0
  const work = <Result>(result: Result): Result => {
    calls++
    world.time.sleep(1)
    return result
  }
  groups.list = () => work([])
  const deleted: string[] = []
  groups.submit = ({ groupId }) => {
    deleted.push(groupId)
    return work(() => {})
  }
  /** Runs one event loop turn, and returns the number of calls in it. */
  const turn = (run: () => unknown = () => world.time.step()): number => {
    calls = 0
    world.time.turn(run)
    return calls
  }
  return { client, flood, connect, turn, deleted }
}

function sendLists(connections: readonly TestClient[], count: number): void {
  for (const connection of connections)
    connection.end.send(Buffer.concat(Array.from({ length: count }, () => connection.frame(ListGroupsApi, 5, LIST))))
}

test('turns stay short however many connections have requests, and all are served', () => {
  const { flood, turn } = busyNode()
  const turns = [turn(() => sendLists(flood, 4)), ...Array.from({ length: 60 }, () => turn())]
  expect(Math.max(...turns)).toBe(PER_TURN)
  expect(flood.map((connection) => connection.receive().length)).toEqual(flood.map(() => 4))
})

test('the long lists of many connections share the turns', () => {
  const { flood, turn } = busyNode()
  const groupsNames = Array.from({ length: 30 }, (_, at) => `g${at}`)
  const first = turn(() => flood.slice(0, 5).map((connection) => connection.send(DeleteGroupsApi, 2, { groupsNames })))
  const turns = [first, ...Array.from({ length: 20 }, () => turn())]
  expect(Math.max(...turns)).toBeLessThanOrEqual(PER_TURN + SLICE_US / 1000)
  expect(turns.reduce((sum, calls) => sum + calls)).toBe(150)
})

test('a client does not wait for all connections of another', () => {
  const { client, flood, turn } = busyNode()
  turn(() => sendLists([...flood, client], 1))
  turn()
  expect(client.receive()).toHaveLength(1)
})

test('turns are even shorter while connections arrive, and a new one does not wait for the backlog', () => {
  const { flood, connect, turn } = busyNode()
  turn(() => sendLists(flood, 4))
  const newcomer = connect()
  sendLists([newcomer], 1)
  expect([turn(), turn()]).toEqual([1, PER_TURN])
  expect(newcomer.receive()).toHaveLength(1)
})

test('on a node with time to spare, each request starts as it arrives', () => {
  const { client, turn } = busyNode()
  for (let count = 0; count < 20; count++) expect([turn(() => sendLists([client], 1)), turn()]).toEqual([1, 0])
})

test('a client that reconnects does not overtake the requests left on its closed connection', () => {
  const { client, flood, connect, turn, deleted } = busyNode()
  const send = (connection: TestClient, name: string): unknown =>
    connection.send(DeleteGroupsApi, 2, { groupsNames: [name] })
  const old = Array.from({ length: 12 }, (_, at) => `old-${at}`)
  turn(() => {
    sendLists(flood, 4)
    for (const name of old) send(client, name)
    client.end.hangUp()
  })
  const next = Object.assign(connect(), { clientId: client.clientId })
  sendLists([next], 1)
  send(next, 'new')
  for (let count = 0; count < 60; count++) turn()
  expect(deleted).toEqual([...old, 'new'])
})

test('a client does not wait for the closed connections of another', () => {
  const { client, flood, turn } = busyNode()
  turn(() => {
    sendLists(flood, 20)
    for (const connection of flood) connection.end.hangUp()
    sendLists([client], 1)
  })
  turn()
  expect(client.receive()).toHaveLength(1)
})
