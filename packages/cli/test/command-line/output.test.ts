import { expect, it } from 'vitest'
import { box, wrapText, tableLines } from '../../src/tables.ts'

const ROWS = [['orders', 12, 'kafka-1.example.com:9092,kafka-2.example.com:9092']]

it('a table wraps text that is too long for the terminal', () => {
  expect(tableLines(['TOPIC', 'SIZE', 'BROKERS'], ROWS, 40)).toEqual([
    'TOPIC   SIZE  BROKERS',
    'orders    12  kafka-1.example.com:9092,',
    '              kafka-2.example.com:9092',
  ])
})

it('a table aligns and wraps wide characters by their width', () => {
  const rows = [
    ['注文', 1],
    ['👩‍💻 e\u0301', 2],
    ['注文注文注文', 3],
  ]
  expect(tableLines(['NAME', 'N'], rows, 11)).toEqual([
    'NAME      N',
    '注文      1',
    '👩‍💻 e\u0301      2',
    '注文注文  3',
    '注文',
  ])
})

it('wrapping does not split a character', () => expect(wrapText('𠮷𠮷𠮷😀', 2)).toEqual(['𠮷', '𠮷', '𠮷', '😀']))

it('a piped table has one line per row', () =>
  expect(tableLines(['TOPIC', 'SIZE', 'BROKERS'], ROWS, Number.POSITIVE_INFINITY)).toHaveLength(2))

it('the table of a group fits 80 columns', () => {
  const titles = [
    'GROUP',
    'TOPIC',
    'PARTITION',
    'CURRENT-OFFSET',
    'LOG-END-OFFSET',
    'LAG',
    'CONSUMER-ID',
    'HOST',
    'CLIENT-ID',
  ]
  const member = 'billing-1-4d1f7b0e-77a2-4c39-a0c1-d5ba6ed7b3f6'
  const lines = tableLines(
    titles,
    [['billing', 'orders', '0', '1200', '1204', '4', member, '/10.0.0.17', 'billing-1']],
    80,
  )
  expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(80)
})

it('a box wraps long text within its column', () => {
  const lines = box(['bootstrap  127.0.0.1:9092', `data       ${'/a/long/path'.repeat(6)}, stays`], 80).split('\n')
  expect(new Set(lines.map((line) => line.length)).size).toBe(1)
  expect(lines[0]?.length).toBeLessThanOrEqual(80)
  expect(lines[3]).toMatch(/^│ {12}\S/)
})

it('a piped box does not wrap its lines', () => {
  const text = `bootstrap  ${Array.from({ length: 9 }, (_, at) => `127.0.0.1:909${at}`).join(',')}`
  expect(box([text])).toContain(text)
})

it.each([-4, 0, 1, 3])('text wraps even at a width of only %d characters', (width) =>
  expect(wrapText('a long text', width).join('')).toBe('alongtext'),
)
