import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

let cluster: TestCluster

const quorum = (...args: string[]): Promise<Ended> => run(['quorum', ...args, ...connectTo(cluster)])

beforeAll(async () => {
  const properties = { 'controller.quorum.voters': '1@node1:1' }
  cluster = await createTestCluster({ nodes: 2, properties, secured: false })
})

afterAll(() => cluster?.close())

describe('millrace quorum', () => {
  it('shows which controllers vote and which observe', async () => {
    expect((await quorum('describe')).stdout).toMatch(
      /^CONTROLLER +ROLE .*\n +1 +leader +0 +[\d.]+ m?s ago +node1:1 +\S{22}\n +2 +observer +\d+ +[\d.]+ m?s ago +node2:1 +\S{22}\n$/,
    )
    expect(jsonLines(await quorum('describe', '--json'))).toMatchObject([
      { id: 1, role: 'leader', lag: 0, address: 'node1:1' },
      { id: 2, role: 'observer', address: 'node2:1' },
    ])
  })

  it('adds a controller and removes it', async () => {
    expect(await quorum('add-controller', '2')).toEqual({
      code: 0,
      stdout: 'Controller 2 is now a voter.\n',
      stderr: '',
    })
    // Repeating the command, as after an interruption, must succeed.
    const again = { code: 0, stdout: 'Controller 2 is already a voter.\n', stderr: '' }
    expect(await quorum('add-controller', '2')).toEqual(again)
    expect(jsonLines(await quorum('remove-controller', '2', '--yes', '--json'))).toMatchObject([
      { id: 2, removed: true },
    ])
    expect(jsonLines(await quorum('remove-controller', '2', '--json'))).toMatchObject([{ id: 2, removed: false }])
    expect(jsonLines(await quorum('describe', '--json'))).toMatchObject([{ id: 1 }, { id: 2, role: 'observer' }])
  })

  it('says what to do about a controller that does not run, does not vote, or is the last one', async () => {
    const absent = await quorum('add-controller', '7')
    expect(absent).toMatchObject({ code: 1, stdout: '' })
    expect(absent.stderr).toContain('Controller 7 is not connected to the active controller.\nStart it first')
    expect((await quorum('remove-controller', '7')).stderr).toContain('Controller 7 is not a voter.')
    expect((await quorum('remove-controller', '1', '--yes')).stderr).toContain('is the last voter')
  })
})
