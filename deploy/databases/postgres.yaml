# A store on a managed PostgreSQL service, with the settings that keep a used grant used after a failover.
# They come from the vendors' documentation, and are untested. Then follow "Managed services" in
# docs/reference/postgres.md.
#
# CloudNativePG
#   Set instances: 3. In postgresql.synchronous, set method: any, number: 1, dataDurability: required, and
#   failoverQuorum: true. It then fails over only if the new primary has all synchronous commits.
#   https://cloudnative-pg.io/documentation/current/replication
#
# Amazon RDS
#   In a Multi-AZ DB cluster, at least one of two readers acknowledges each commit.
#   https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/multi-az-db-clusters-concepts.html
#   In a Multi-AZ DB instance, Amazon's own technology replicates synchronously to one standby.
#   https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/Concepts.MultiAZSingleStandby.html
#
# Cloud SQL
#   Enable high availability (a regional instance). Each write then goes synchronously to disks in two zones.
#   https://cloud.google.com/sql/docs/postgres/high-availability
store: postgres://pawl@db.example.com/pawl?sslmode=verify-full
store_password_file: store-password
