import { html } from '@millrace/base'
import { expect, it } from 'vitest'
import { frame } from '../src/frame/frame.ts'

it.each([
  ['a running job', { data: { isRunning: true }, refreshMs: 500 }, true],
  ['a finished job', { data: { isRunning: false }, refreshMs: 10_000 }, false],
  ['a running broker', { data: { id: 1, isRunning: true } }, false],
])('says whether the page of %s must be refreshed in a hidden tab', (_, view, isMarked) => {
  const page = frame({
    view: { title: 'Page', main: html``, ...view },
    menuItem: null,
    clusterName: null,
    snapshot: null,
    problem: null,
    user: null,
    notice: null,
    assets: { style: '/style.css', script: '/script.js' },
  })
  expect(/<main [^>]*data-job/.test(page)).toBe(isMarked)
})
