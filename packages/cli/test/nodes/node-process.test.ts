import { memoryWorld } from '@millrace/runtime'
import { expect, test } from 'vitest'
import type { MachineNode } from '../../src/nodes/machine-nodes.ts'
import { NodeProcess, type NodeResponse } from '../../src/nodes/node-process.ts'

const READY = { ready: true, reasons: [], warnings: [] }

test('a rolling restart takes neither silence nor an unready node as permission to stop', async () => {
  const node = new NodeProcess(
    { id: 1 } as MachineNode,
    { ofNode: [], args: [], world: memoryWorld({ name: 'supervisor' }) },
    () => {},
  )
  const answers = [null, { ...READY, ready: false, reasons: [{ reason: 'paused', message: 'It was paused.' }] }, READY]
  node.request = async () => {
    const answer = answers.shift()
    const body: readonly string[] = [JSON.stringify(answer)]
    return answer === null ? null : ({ body } as NodeResponse)
  }
  await node.awaitCanStop()
  expect(answers).toEqual([])
})
