"""Steps and checks that several tests share."""
