export { mariadb, mysql } from './connector.ts'
