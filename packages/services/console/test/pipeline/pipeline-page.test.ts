import { expect, it, vi } from 'vitest'
import { pipelinePage } from '../../src/pages/pipeline/pipeline-page.ts'
import { requestFor, textOf } from '../pages.ts'
import { group, snapshot } from '../snapshot.ts'

it.each([[[]], [[group('totals', { type: 'streams' })]]])(
  'gives no all-clear while workers do not answer',
  async (groups) => {
    const request = requestFor(snapshot({ groups }))
    const { connect } = request.programs
    vi.spyOn(connect, 'upToDate').mockResolvedValue()
    connect.gaps = [{ what: 'Connectors of group workers', why: 'The worker does not answer.' }]
    expect(textOf(await pipelinePage.show(request))).toMatch(/^The state of some connectors is unknown\./)
  },
)
