import { expect, it } from 'vitest'
import { type CaseResult, Expectations } from '../../src/compat/kafka-suite/expectations.ts'

const expectations = new Expectations([
  { kind: 'internals', failed: ['LogTest#testFiles 0,2'], wording: ['LogTest#testText'], leftOut: ['*MetricsTest'] },
])

it.each<[string, number, CaseResult['outcome'], boolean]>([
  ['kafka.LogTest#testFiles', 2, 'failed', true],
  ['kafka.LogTest#testFiles', 0, 'failed', false],
  ['kafka.LogTest#testFiles', 1, 'passed', true],
  ['kafka.LogTest#testFiles', 1, 'failed', false],
  ['kafka.LogTest#testFiles', 2, 'passed', false],
  ['kafka.LogTest#testFilesAgain', 2, 'failed', false],
  ['kafka.RemoteLogTest#testFiles', 2, 'failed', false],
  ['kafka.LogTest#testText', 1, 'wording', true],
  ['kafka.LogTest#testText', 1, 'failed', false],
  ['kafka.LogTest#testOther', 1, 'wording', false],
])('%s, case %i with the outcome %s, is as expected: %s', (method, number, outcome, isExpected) => {
  const result = { method, number, outcome, detail: '', notes: [] }
  expect(expectations.problem(result) === null).toBe(isExpected)
  expect(expectations.problem({ ...result, notes: ['crashed: a broken invariant'] })).toContain('a node crashed')
})

it('a listed test that does not exist is reported', () => {
  expect(expectations.unusedPatterns(['kafka.LogTest#testFiles', 'kafka.MetricsTest#testAll'])).toEqual([
    'LogTest#testText',
  ])
})
