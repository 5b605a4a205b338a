"""The loads of bench/macro/http, and the clients that generate them."""
