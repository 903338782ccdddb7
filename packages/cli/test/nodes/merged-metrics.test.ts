import { expect, it } from 'vitest'
import { mergeMetrics } from '../../src/nodes/merged-metrics.ts'

const HEAD = '# HELP bytes Bytes.\n# TYPE bytes counter\n'

it('joins the samples of each metric, with the node that they come from', () => {
  const merged = mergeMetrics([
    { node: 1, text: `${HEAD}bytes{topic="a, node=\\"9\\""} 5\n# HELP up Up.\n# TYPE up gauge\nup 1\n` },
    { node: 1001, text: `# HELP up Up.\n# TYPE up gauge\nup 0\n${HEAD}bytes{topic="a"} 7\n` },
  ])
  expect(merged).toBe(
    `${HEAD}bytes{node="1",topic="a, node=\\"9\\""} 5\nbytes{node="1001",topic="a"} 7\n` +
      '# HELP up Up.\n# TYPE up gauge\nup{node="1"} 1\nup{node="1001"} 0\n',
  )
})

it('keeps the label of a sample that is about another node', () => {
  const text = '# HELP lag Lag.\n# TYPE lag gauge\nlag{topic="a",node="3"} 5\n'
  expect(mergeMetrics([{ node: 1, text }])).toBe(text)
})
